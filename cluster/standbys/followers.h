// Makes the standbys follow the primary, with follow_primary_command or by SQL (repoint.h).
#pragma once

#include <list>
#include <map>
#include <vector>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class Followers {
public:
  explicit Followers(ClusterContext& cluster);
  ~Followers();
  Followers(const Followers&) = delete;
  Followers& operator=(const Followers&) = delete;

  // `primary` has just replaced `replaced`. After an operator's command (`requested`), standbys are
  // re-pointed even if auto_promote is off.
  void repoint(NodeId primary, NodeId replaced, bool requested);
  // Runs follow_primary_command, if it is set, for every other node.
  void run_script(NodeId primary, NodeId replaced);
  bool busy() const { return moves_running_ > 0 || scripts_running_ > 0; }
  // The nodes for which the last re-pointing has failed, by SQL or by the command.
  const std::vector<int>& failed() const { return failed_; }
  // Re-points the standbys that were away during the change. Call it about once a second.
  // `settled`: no change of the primary is running.
  void repoint_latecomers(bool settled);

private:
  class Move;
  struct Latecomer {
    Monotonic since;
    Monotonic due;
  };
  void start(int primary, const std::vector<int>& standbys);

  ClusterContext& cluster_;
  std::list<Move> moves_; // of the last re-pointing by SQL
  std::size_t moves_running_ = 0;
  int scripts_running_ = 0;
  std::vector<int> failed_;
  std::map<int, Latecomer> latecomers_;
};

} // namespace weir::cluster
