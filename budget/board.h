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

} // namespace weir::budget
