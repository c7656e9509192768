#include "budget/board.h"

#include <algorithm>

namespace weir::budget {

std::unique_ptr<shmem::BudgetBoard> make_board(const config::Config& config,
                                               std::span<const shmem::NodeBudget> nodes,
                                               std::span<const ledger::PoolUse> pools,
                                               std::span<const ledger::PoolPlan> plans) {
  auto board = std::make_unique<shmem::BudgetBoard>();
  board->node_count = nodes.size();
  std::ranges::copy(nodes, board->nodes.begin());
  std::map<std::pair<std::string, int>, shmem::TenantStatus> tenants;
  for (std::size_t i = 0; i < pools.size(); ++i) {
    const ledger::PoolUse& pool = pools[i];
    if (pool.held == 0 && pool.demand() == 0) continue;
    const std::string name = config::tenant_of(config, pool.database, pool.user);
    shmem::TenantStatus& tenant = tenants[{name, pool.node}];
    tenant.name.assign(name);
    tenant.node = pool.node;
    tenant.demand += pool.demand();
    tenant.granted += plans[i].share;
    tenant.used += pool.held;
    for (shmem::NodeBudget& node : std::span(board->nodes).first(nodes.size())) {
      node.demand += node.node == pool.node ? pool.demand() : 0;
      node.used += node.node == pool.node ? pool.held : 0;
    }
  }
  std::vector<shmem::TenantStatus> rows;
  rows.reserve(tenants.size());
  for (const auto& [key, tenant] : tenants) rows.push_back(tenant);
  if (rows.size() > board->tenants.size()) {
    std::stable_sort(rows.begin(), rows.end(),
                     [](const auto& a, const auto& b) { return a.demand > b.demand; });
    rows.resize(board->tenants.size());
  }
  board->tenant_count = rows.size();
  std::ranges::copy(rows, board->tenants.begin());
  return board;
}

Grant last_grant(const config::Config& config, const shmem::BudgetBoard& board,
                 std::span<const ledger::PoolUse> pools) {
  Grant grant;
  for (const shmem::NodeBudget& node : board.node_rows()) {
    grant.slots.resize(static_cast<std::size_t>(node.node) + 1);
    grant.slots.back() = node.granted;
  }
  std::map<std::pair<std::string, int>, std::int32_t> caps;
  for (const ledger::PoolUse& pool : pools) {
    if (pool.cap > 0 && pool.cap != kNoLimit)
      caps[{config::tenant_of(config, pool.database, pool.user), pool.node}] += pool.cap;
  }
  for (const auto& [key, cap] : caps) grant.tenants.push_back({key.first, key.second, 0, cap, cap});
  return grant;
}

} // namespace weir::budget
