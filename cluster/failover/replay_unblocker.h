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
#include "cluster/failover/change_machine.h"

namespace weir::cluster {

class ReplayUnblocker {
public:
  explicit ReplayUnblocker(const ClusterContext& cluster) : cluster_(cluster) {}

  // Call it often. It connects to a standby only when the health check has found that one blocked.
  void update(const ChangeState& change);
  // Completes "its replay waits for", with the remedy. Empty unless that session stays.
  std::string obstacle(int node) const;
  // Why a switchover must be canceled, or empty. It holds all writes, so it does not wait for a
  // session that two attempts have not ended.
  std::string objection(const ChangeState& change) const;

private:
  struct Standby {
    std::unique_ptr<ServerQuery> query;
    Monotonic next_at{};
    std::set<std::string> terminated;
    std::string obstacle;
    int failed_attempts = 0; // in a row
  };
  bool commits_wait_on(NodeId standby) const;
  std::vector<int> awaited_standbys(const ChangeState& change) const;
  void terminate_blockers(int node, Standby& standby);
  static void set_obstacle(int node, Standby& standby, std::string obstacle);

  const ClusterContext& cluster_;
  std::map<int, Standby> standbys_;
};

} // namespace weir::cluster
