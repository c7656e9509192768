// A change of primary has succeeded when a commit succeeds and the standbys follow (rule 49). This
// class finds that out once they have been re-pointed.
#pragma once

#include <optional>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class ChangeConfirmation {
public:
  // Right after the promotion, before any standby is re-pointed.
  ChangeConfirmation(ClusterContext& cluster, NodeId primary);

  // Call repeatedly once they are. No value yet, or what is wrong; empty after a success.
  // `not_repointed` decides for the standbys that follow too late to be awaited.
  std::optional<std::string> verdict(const std::vector<int>& not_repointed);
  // Of the last verdict: more is wrong than a standby that could still be made to follow.
  bool has_failed() const { return has_failed_; }

private:
  void archive_fork();
  void prune_slots();
  void test_commit();

  ClusterContext& cluster_;
  const NodeId primary_;
  std::optional<Monotonic> began_; // the first call of verdict()
  ServerQuery server_;
  std::vector<std::string> faults_;
  bool has_failed_ = false;
};

} // namespace weir::cluster
