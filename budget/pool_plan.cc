#include "budget/pool_plan.h"

#include <algorithm>
#include <map>
#include <set>

namespace weir::budget {
namespace {

using ledger::PoolPlan;
using ledger::PoolUse;
using Indexes = std::vector<std::size_t>;
using TenantPools = std::map<std::string, Indexes>;

std::map<int, TenantPools> by_node_and_tenant(const config::Config& config,
                                              std::span<const PoolUse> pools) {
  std::map<int, TenantPools> nodes;
  for (std::size_t i = 0; i < pools.size(); ++i)
    nodes[pools[i].node][config::tenant_of(config, pools[i].database, pools[i].user)].push_back(i);
  return nodes;
}

Slots column(std::span<const PoolUse> pools, const Indexes& indexes, auto field) {
  Slots values;
  for (const std::size_t i : indexes) values.push_back(std::invoke(field, pools[i]));
  return values;
}

class PoolPlanner {
public:
  PoolPlanner(std::span<const PoolUse> pools, std::uint64_t turn) : pools_(pools), turn_(turn) {
    for (const PoolUse& pool : pools) plans_.push_back({pool.index, pool.key});
  }

  void plan_node(std::int32_t slots, const TenantPools& tenants, const std::vector<Claim>& claims) {
    const Slots allotted = allocate(slots, claims, turn_);
    Indexes all;
    std::size_t index = 0;
    for (const auto& [name, members] : tenants) {
      plan_tenant(members, allotted[index], claims[index].policy.limit);
      all.insert(all.end(), members.begin(), members.end());
      ++index;
    }
    // With more pools than slots, the ledger's own turns are much shorter than the allocator's.
    const auto starves = [this](std::size_t i) {
      return plans_[i].share == 0 && pools_[i].demand() > 0 && plans_[i].cap > 0;
    };
    if (std::ranges::any_of(all, starves)) drop_single_shares(tenants, claims);
    recall(slots, all);
  }

  std::vector<PoolPlan> take() { return std::move(plans_); }

private:
  void plan_tenant(const Indexes& members, std::int32_t allotted, std::int32_t limit) {
    const Slots shares = divide(allotted, column(pools_, members, &PoolUse::demand), turn_);
    for (std::size_t i = 0; i < members.size(); ++i) plans_[members[i]].share = shares[i];
    if (limit == kNoLimit) return;
    const Slots targets = with_spare(limit, shares, column(pools_, members, &PoolUse::open));
    const auto occupied = [](const PoolUse& pool) {
      return std::max(pool.held, std::min(pool.cap, kMaxSlots));
    };
    const Slots caps = next_caps(limit, targets, column(pools_, members, occupied));
    for (std::size_t i = 0; i < members.size(); ++i) {
      plans_[members[i]].cap = caps[i];
      plans_[members[i]].recall = std::max(pools_[members[i]].open - targets[i], 0);
    }
  }

  void drop_single_shares(const TenantPools& tenants, const std::vector<Claim>& claims) {
    std::size_t index = 0;
    for (const auto& [name, members] : tenants) {
      if (claims[index++].policy.guarantee > 0) continue;
      for (const std::size_t i : members)
        plans_[i].share = plans_[i].share == 1 ? 0 : plans_[i].share;
    }
  }

  // Takes back what exceeds the grant, and what waiting pools lack of their shares. Idle
  // connections go first.
  void recall(std::int32_t slots, const Indexes& all) {
    std::int32_t missing = -slots;
    for (const std::size_t i : all) {
      const std::int32_t entitled = std::min(plans_[i].share, pools_[i].open + pools_[i].waiting);
      missing += std::max(pools_[i].open - plans_[i].recall, entitled);
    }
    for (const bool only_idle : {true, false}) {
      Slots surplus;
      for (const std::size_t i : all)
        surplus.push_back(pools_[i].open - plans_[i].recall -
                          std::max(plans_[i].share, only_idle ? pools_[i].demand() : 0));
      const Slots taken = divide(missing, surplus);
      for (std::size_t i = 0; i < all.size(); ++i) plans_[all[i]].recall += taken[i];
      missing -= total(taken);
    }
  }

  std::span<const PoolUse> pools_;
  std::uint64_t turn_;
  std::vector<PoolPlan> plans_;
};

} // namespace

std::vector<TenantUse> tenant_use(const config::Config& config, std::span<const PoolUse> pools) {
  std::vector<TenantUse> uses;
  for (const auto& [node, tenants] : by_node_and_tenant(config, pools)) {
    for (const auto& [name, members] : tenants) {
      const TenantUse use{name, node, total(column(pools, members, &PoolUse::demand)),
                          total(column(pools, members, &PoolUse::held))};
      if (use.demand > 0 || use.held > 0 || config::tenant_policy(config, name).limit != kNoLimit)
        uses.push_back(use);
    }
  }
  return uses;
}

void add_unused_tenants(const config::Config& config, std::span<const int> nodes,
                        std::vector<TenantUse>& uses) {
  std::set<std::pair<std::string, int>> listed;
  for (const TenantUse& use : uses) listed.emplace(use.tenant, use.node);
  const std::size_t most = uses.size() + kMaxUnusedTenants;
  for (const auto& [name, line] : config.settings.tenants) {
    if (config::tenant_policy(config, name).limit == kNoLimit) continue;
    for (const int node : nodes) {
      if (uses.size() == most) return;
      if (!listed.contains({name, node})) uses.push_back({name, node, 0, 0});
    }
  }
}

std::vector<PoolPlan> plan_pools(const config::Config& config, std::span<const PoolUse> pools,
                                 const Grant& grant, bool current, std::uint64_t turn) {
  std::map<std::pair<int, std::string_view>, const TenantGrant*> granted;
  for (const TenantGrant& one : grant.tenants) granted[{one.node, one.tenant}] = &one;
  PoolPlanner planner(pools, turn);
  for (const auto& [node, tenants] : by_node_and_tenant(config, pools)) {
    std::vector<Claim> claims;
    for (const auto& [name, members] : tenants) {
      config::TenantPolicy policy = config::tenant_policy(config, name);
      const auto found = granted.find({node, name});
      const TenantGrant own =
          found != granted.end()
              ? *found->second
              : TenantGrant{{}, node, 0, policy.limit == kNoLimit ? kNoLimit : 0};
      policy.limit = own.cap;
      // A share of 1 may be only this tenant's turn.
      if (current) policy.guarantee = own.share > 1 || policy.guarantee > 0 ? own.share : 0;
      claims.push_back({total(column(pools, members, &PoolUse::demand)), policy});
    }
    planner.plan_node(grant.slots_on(node), tenants, claims);
  }
  return planner.take();
}

} // namespace weir::budget
