// Takes SharedState out of the old program's shared memory, and puts it into the new one's.
#pragma once

#include <memory>

#include "common/process/role_context.h"
#include "upgrade/generation.h"

namespace weir::upgrade {

// Nothing while a child has the ledger.
std::optional<SharedState> save_shared_state(const process::RoleContext& context);
// Before the first fork, and once the configuration has its discovered nodes. Returns what the
// owner of the console's state must publish.
std::unique_ptr<shmem::PoolerState> restore_shared_state(const SharedState& state,
                                                         process::RoleContext& context);

// Why `view` does not yet allow what the old program's did; empty if it does. Pure.
std::string missing_nodes(const std::vector<NodeState>& before, const shmem::NodeView& view);

} // namespace weir::upgrade
