// Applies new_primary.h to each writable server that could take the primary's place, and owns what
// that test needs from the past.
#pragma once

#include <map>
#include <set>

#include "cluster/nodes/new_primary.h"

namespace weir::cluster {

class PrimaryGate {
public:
  struct Verdict {
    Fitness fitness = Fitness::Fit;
    std::string reason;
  };
  using Verdicts = std::map<int, Verdict>; // of the nodes that may not be the primary now

  // `sight.view` is the last node table. The gate supplies `required` and `fresh_since_ms`.
  Verdicts screen(ClusterSight sight, std::int64_t now_ms);
  // The node table has this primary.
  void on_primary(int node, const shmem::NodeView& view,
                  const std::vector<shmem::Observation>& seen);
  // pgweir or an operator has chosen the node, and has answered for any loss. That lasts until
  // there is a primary again.
  void waive(int node) { chosen_.insert(node); }
  void restore(const RequiredWal& stored) { required_ = stored; }

  const RequiredWal& required() const { return required_; }
  // A verdict needs new health checks.
  bool awaits_checks() const { return awaits_standbys_ || awaits_own_check_; }

private:
  std::vector<int> candidates(const ClusterSight& sight) const;

  RequiredWal required_;
  std::set<int> chosen_;
  std::int64_t candidate_since_ms_ = 0; // 0: there is none
  bool awaits_standbys_ = false;
  bool awaits_own_check_ = false; // required_ stands still, so that this check can reach it
};

} // namespace weir::cluster
