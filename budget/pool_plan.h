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

// Adds the tenants that have a limit but no pool on one of `nodes`. The leader then grants this
// proxy a part of the unused limit, which it can use while etcd is down. Adds at most
// kMaxUnusedTenants entries, because etcd limits the size of a report.
inline constexpr std::size_t kMaxUnusedTenants = 256;
void add_unused_tenants(const config::Config& config, std::span<const int> nodes,
                        std::vector<TenantUse>& uses);

// Without a leader (`current` is false), tenants share the grant by their own guarantees and
// weights.
std::vector<ledger::PoolPlan> plan_pools(const config::Config& config,
                                         std::span<const ledger::PoolUse> pools, const Grant& grant,
                                         bool current, std::uint64_t turn);

} // namespace weir::budget
