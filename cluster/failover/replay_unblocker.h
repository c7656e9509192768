// Terminates the sessions that block the replay of standbys for which a change of the primary
// waits. Such a standby can neither be promoted nor follow another server until it has replayed its
// WAL, and with max_standby_streaming_delay = -1 it would wait for a report without any limit.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/cluster_context.h"

namespace weir::cluster {

class ReplayUnblocker {
public:
  explicit ReplayUnblocker(const ClusterContext& cluster) : cluster_(cluster) {}

  // Call it often, with the standbys that are awaited now. It connects to one only when the health
  // check has found its replay blocked.
  void update(const std::vector<int>& awaited);
  // Completes "its replay waits for", with the remedy. Empty unless that session stays.
  std::string obstacle(int node) const;
  // A second attempt has not removed the obstacle either.
  bool is_stuck(int node) const {
    return standbys_.contains(node) && standbys_.at(node).failed_attempts > 1;
  }

private:
  struct Standby {
    std::unique_ptr<ServerQuery> query;
    Monotonic next_at{};
    std::set<std::string> terminated;
    std::string obstacle;
    int failed_attempts = 0; // in a row
  };
  void terminate_blockers(int node, Standby& standby);
  static void set_obstacle(int node, Standby& standby, std::string obstacle);

  const ClusterContext& cluster_;
  std::map<int, Standby> standbys_;
};

} // namespace weir::cluster
