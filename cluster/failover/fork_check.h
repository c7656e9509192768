// Checks that a promoted standby has kept the WAL that it was chosen for. A loss is recorded on the
// new primary as the replication slot pgweir_lost_N, where N is its timeline. So every member
// reports it, also after a restart, and `pgweir rejoin` leaves the old primary's data alone, until
// the operator drops the slot.
#pragma once

#include <optional>
#include <string>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class ForkCheck {
public:
  explicit ForkCheck(ClusterContext& cluster) : cluster_(cluster) {}

  // Call before the promotion of a standby that should have every commit, up to `confirmed`.
  void expect(NodeId target, std::uint64_t confirmed);
  void cancel() { expected_.reset(); }
  // Call before the node table lets clients use a new primary.
  void update();
  // For the operator. Empty if no loss is known.
  std::string loss() const;

private:
  struct Expected {
    std::vector<int> standbys; // a failover command may promote any of them
    std::uint64_t received = 0;
    std::uint64_t confirmed = 0;
  };
  void mark();

  ClusterContext& cluster_;
  std::optional<Expected> expected_;
  int unmarked_ = -1;          // a node with a loss that no health check has reported yet
  std::uint32_t timeline_ = 0; // of that node
  std::unique_ptr<ServerQuery> marking_;
  std::string mark_error_; // of the last attempt
  std::optional<Monotonic> retry_at_;
};

} // namespace weir::cluster
