// A change of primary has succeeded when a commit succeeds and the standbys follow (rule 49). This
// class finds that out once they have been re-pointed.
#pragma once

#include <optional>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class ChangeConfirmation {
public:
  ChangeConfirmation(ClusterContext& cluster, NodeId primary);

  // Call repeatedly. No value yet, or what is wrong; empty after a success.
  // `not_repointed` decides for the standbys that follow too late to be awaited.
  std::optional<std::string> verdict(const std::vector<int>& not_repointed);

private:
  void archive_fork();
  void prune_slots();
  void test_commit();

  ClusterContext& cluster_;
  const NodeId primary_;
  const Monotonic began_ = monotonic_now();
  ServerQuery server_;
  std::vector<std::string> faults_;
};

} // namespace weir::cluster
