// What SHOW BUDGET, SHOW TENANTS and the metrics show of one plan. Pure.
#pragma once

#include <memory>
#include <span>

#include "budget/grant_plan.h"
#include "common/ledger/ledger.h"
#include "common/shmem/budget_board.h"

namespace weir::budget {

// `nodes` lacks the sums of the pools. `plans` is in the order of `pools`.
std::unique_ptr<shmem::BudgetBoard> make_board(const config::Config& config,
                                               std::span<const shmem::NodeBudget> nodes,
                                               std::span<const ledger::PoolUse> pools,
                                               std::span<const ledger::PoolPlan> plans);

// The grant of an earlier budget process, from what it has left in shared memory.
Grant last_grant(const config::Config& config, const shmem::BudgetBoard& board,
                 std::span<const ledger::PoolUse> pools);

} // namespace weir::budget
