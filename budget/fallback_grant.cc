#include "budget/fallback_grant.h"

#include <algorithm>

namespace weir::budget {
namespace {

std::int32_t fallback_slots(std::int32_t last, const std::string& proxy, const NodeState& node,
                            std::span<const TenantUse> uses) {
  Slots needed;
  for (const TenantUse& use : uses) {
    if (use.node == node.node) needed.push_back(std::max(use.demand, use.held));
  }
  Slots others;
  for (const auto& [id, claimed] : node.claims) {
    if (id != proxy) others.push_back(std::max(claimed, 1));
  }
  const std::int32_t equal_part = node.budget / static_cast<std::int32_t>(others.size() + 1);
  const std::int32_t wanted = std::max(last, std::min(total(needed), equal_part));
  return std::max(std::min(wanted, node.budget - total(others)), 1);
}

void add_fallback_caps(const config::Config& config, const NodeState& node,
                       std::span<const TenantUse> uses, std::vector<TenantGrant>& tenants) {
  const bool only_proxy = node.claims.size() == 1;
  std::map<std::string, std::size_t> positions;
  for (std::size_t i = 0; i < tenants.size(); ++i) {
    if (tenants[i].node == node.node) positions[tenants[i].tenant] = i;
  }
  for (const TenantUse& use : uses) {
    if (use.node != node.node) continue;
    const std::int32_t limit = config::tenant_policy(config, use.tenant).limit;
    if (limit == kNoLimit) continue;
    const auto [position, is_new] = positions.try_emplace(use.tenant, tenants.size());
    if (is_new) tenants.push_back({use.tenant, node.node, 0, 1});
    if (only_proxy) tenants[position->second].cap = limit;
  }
}

} // namespace

Grant fallback_grant(const config::Config& config, Grant last, const std::string& proxy,
                     std::span<const NodeState> nodes, std::span<const TenantUse> uses) {
  for (const NodeState& node : nodes) {
    const auto index = static_cast<std::size_t>(node.node);
    last.slots.resize(std::max(last.slots.size(), index + 1));
    last.slots[index] = fallback_slots(last.slots[index], proxy, node, uses);
    add_fallback_caps(config, node, uses, last.tenants);
  }
  return last;
}

} // namespace weir::budget
