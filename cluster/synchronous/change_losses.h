// The one list of what a change of the primary loses beside commits (rule 69). Only FORCE or
// accept_loss lets a change go on despite them. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/replication_facts.h"

namespace weir::cluster {

// The values of accept_loss.
using AcceptedLosses = std::vector<std::string>;

struct ChangeLoss {
  std::string_view kind; // as accept_loss names it
  std::string what;      // a clause that ends with the names of the objects
  std::string_view fix;  // an imperative
};
using ChangeLosses = std::vector<ChangeLoss>;

// `is_synchronous`: the target has every commit that has waited for a standby. A crash has already
// emptied the unlogged tables.
ChangeLosses failover_losses(const shmem::ReplicationFacts& primary,
                             const shmem::ReplicationFacts& target, bool is_synchronous);
// Without the unlogged rows, which take a query in each database.
ChangeLosses switchover_losses(const shmem::ReplicationFacts& primary,
                               const shmem::ReplicationFacts& target);
ChangeLoss unlogged_loss(std::string_view database, std::string_view tables);
// pgweir could not look for them.
ChangeLoss unknown_unlogged_loss(std::string_view where);

ChangeLosses unaccepted(ChangeLosses losses, const AcceptedLosses& accepted);
// With the fixes. Empty if there is no loss.
std::string losses_text(const ChangeLosses& losses);

} // namespace weir::cluster
