// Before a switchover promotes its target, the other standbys are made to stream from the target.
// The old primary keeps writing WAL, for example for autovacuum, and a standby that got any of it
// from beyond the target's fork could not follow.
//
// A standby that cannot be moved is logged, and stops the switchover only if the target has no
// replication slot for it.
#pragma once

#include <functional>
#include <list>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class Cascade {
public:
  using Done = std::function<void(const std::string& objection)>;
  // Begins at once. `done`: the target has received all WAL that the moved standbys have.
  Cascade(ClusterContext& cluster, NodeId source, NodeId target, bool is_forced, Done done);
  ~Cascade();
  Cascade(const Cascade&) = delete;
  Cascade& operator=(const Cascade&) = delete;

  // Points the standbys back. It may be called at any time, and continues in the background.
  void undo();

private:
  class Move;

  std::list<Move> moves_;
  const bool is_forced_;
  std::size_t moved_ = 0;
  Done done_;
  std::string objection_;
};

} // namespace weir::cluster
