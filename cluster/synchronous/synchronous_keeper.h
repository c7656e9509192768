// Runs synchronous_mode on the pgweir that leads: a SynchronousSession for each primary, and the
// removal of pgweir's lists when the mode is turned off.
#pragma once

#include <list>

#include "cluster/synchronous/synchronous_session.h"

namespace weir::cluster {

class SynchronousKeeper {
public:
  explicit SynchronousKeeper(ClusterContext& cluster) : cluster_(cluster) {}

  // `paused`: a switchover has closed the primary.
  void update(bool paused);
  void reloaded();
  // Why the mode does not work as configured; empty if it does.
  std::string problem() const;

private:
  void remove_lists();
  void remove_list(int id);

  ClusterContext& cluster_;
  std::unique_ptr<SynchronousSession> session_;
  std::string problem_; // of the last session that knew
  std::list<ServerQuery> removals_;
  std::optional<Monotonic> retry_removal_at_; // it has failed on the primary
};

} // namespace weir::cluster
