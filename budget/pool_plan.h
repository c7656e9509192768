// A proxy's decisions: from its ledger to its report, and from its grant to a plan for each pool.
// Pure.
#pragma once

#include <span>
#include <vector>

#include "budget/records.h"
#include "common/ledger/ledger.h"

namespace weir::budget {

// Tenants that hold or want connections. Those with a limit stay listed while the ledger knows
// their pool, so that they keep a part of it.
std::vector<TenantUse> tenant_use(const config::Config& config,
                                  std::span<const ledger::PoolUse> pools);

// Without a leader (`current` is false), tenants share the grant by their own guarantees and
// weights.
std::vector<ledger::PoolPlan> plan_pools(const config::Config& config,
                                         std::span<const ledger::PoolUse> pools, const Grant& grant,
                                         bool current, std::uint64_t turn);

} // namespace weir::budget
