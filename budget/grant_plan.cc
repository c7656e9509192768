#include "budget/grant_plan.h"

#include <algorithm>

namespace weir::budget {
namespace {

using Overrides = std::map<std::string_view, const TenantOverride*>;

Overrides newest_overrides(const Proxies& proxies) {
  Overrides newest;
  for (const auto& [id, proxy] : proxies) {
    if (!proxy.report) continue;
    for (const TenantOverride& one : proxy.report->overrides) {
      const TenantOverride*& known = newest[one.tenant];
      if (known == nullptr || known->set_at < one.set_at) known = &one;
    }
  }
  return newest;
}

// The role that all pools of a tenant have; empty if its line names only a database.
std::string role_of(const config::Config& config, std::string_view tenant) {
  const auto line = config.settings.tenants.find(tenant);
  return line != config.settings.tenants.end() ? line->second.user.value_or("")
                                               : std::string(tenant.substr(0, tenant.rfind('/')));
}

bool is_enforced(const config::Config& config, std::string_view tenant) {
  if (!config.budget_enforce_roles) return false;
  const std::string role = role_of(config, tenant);
  const auto line = config.settings.tenant_names.lower_bound({role, ""});
  return role.empty() || (line != config.settings.tenant_names.end() && line->first.first == role);
}

// Moves one slot to each share of 0. The shares must add up to at least their number.
Slots take_from_largest(Slots shares) {
  for (std::int32_t& share : shares) {
    if (share > 0) continue;
    --*std::ranges::max_element(shares);
    share = 1;
  }
  return shares;
}

class NodePlanner {
public:
  NodePlanner(const config::Config& config, const NodeState& node, std::uint64_t turn)
      : config_(config), node_(node), turn_(turn), available_(node.budget) {
    for (const auto& [id, claimed] : node.claims) {
      available_ = std::max(available_ - claimed, -kMaxSlots);
      if (claimed == 0) ++cut_off_without_slot_;
    }
  }

  // `grant` receives the proxy's part. It is null if the proxy gets no new grant now.
  void add(const std::string& id, const ProxyState& proxy, Grant* grant) {
    const auto claim = node_.claims.find(id);
    std::map<std::string_view, const TenantGrant*> capped;
    for (const TenantGrant& one : proxy.grant.tenants) {
      if (one.node == node_.node && one.cap != kNoLimit) capped[one.tenant] = &one;
    }
    if (proxy.report && claim != node_.claims.end()) {
      add_participant(claim->second, grant);
      for (const TenantUse& use : proxy.report->tenants) {
        if (use.node != node_.node) continue;
        const auto before = capped.extract(use.tenant);
        add_use(use, before ? occupancy(*before.mapped(), proxy.applied) : 0);
      }
    }
    // Until the proxy has dropped these caps, it can still use them.
    for (const auto& [name, before] : capped) {
      const std::int32_t occupied = occupancy(*before, proxy.applied && proxy.report);
      tenants_[name].withheld = std::min(tenants_[name].withheld + occupied, kMaxSlots);
      if (grant != nullptr && occupied > 0)
        grant->tenants.push_back({before->tenant, node_.node, 0, 0, occupied});
    }
  }

  void plan(const Overrides& overrides) {
    std::vector<Claim> claims;
    for (auto& [name, tenant] : tenants_) {
      config::TenantPolicy policy = config::tenant_policy(config_, name);
      tenant.capped =
          policy.limit != kNoLimit; // the proxies expect a cap, even if SET lifts the limit
      if (const auto set = overrides.find(name); set != overrides.end())
        policy = {set->second->guarantee, set->second->limit, set->second->weight};
      tenant.capped |= policy.limit != kNoLimit || is_enforced(config_, name);
      policy.limit = tenant.limit =
          std::max(std::min(policy.limit, kMaxSlots) - tenant.withheld, 0);
      claims.push_back({total(tenant.demands), policy});
    }
    // Every proxy keeps one slot, so that it can serve clients when the others freeze or etcd
    // fails. With more proxies than slots, those with demand take turns instead.
    if (available_ >= std::ssize(grants_) + cut_off_without_slot_)
      available_ -= cut_off_without_slot_;
    const bool one_each = available_ >= std::ssize(grants_);
    const auto idle_proxies = static_cast<std::int32_t>(std::ranges::count(demands_, 0));
    const Slots allotted = allocate(available_ - (one_each ? idle_proxies : 0), claims, turn_);
    const std::int32_t spare = std::max(available_ - total(allotted), 0);
    Slots shares(grants_.size(), 0);
    std::size_t index = 0;
    for (const auto& [name, tenant] : tenants_)
      plan_tenant(name, tenant, allotted[index++], spare, shares);
    if (one_each) shares = take_from_largest(with_one_each(available_, std::move(shares)));
    shares = with_spare(available_, std::move(shares), held_);
    for (std::size_t i = 0; i < grants_.size(); ++i) {
      if (grants_[i] != nullptr)
        grants_[i]->slots[static_cast<std::size_t>(node_.node)] = shares[i];
    }
  }

private:
  struct Tenant {
    std::vector<std::size_t> proxies; // indexes of grants_; the next three are in the same order
    Slots demands;
    Slots held;
    Slots occupied;
    std::int32_t withheld = 0; // by other proxies
    std::int32_t limit = 0;    // less that
    bool capped = false;
  };

  static std::int32_t occupancy(const TenantGrant& grant, bool applied) {
    return applied ? grant.cap : std::max(grant.cap, grant.occupied);
  }

  // The proxy's claim returns to the slots that are divided.
  void add_participant(std::int32_t claimed, Grant* grant) {
    available_ += claimed;
    if (claimed == 0) --cut_off_without_slot_;
    grants_.push_back(grant);
    held_.push_back(0);
    demands_.push_back(0);
  }

  void add_use(const TenantUse& use, std::int32_t occupied) {
    Tenant& tenant = tenants_[use.tenant];
    tenant.proxies.push_back(grants_.size() - 1);
    tenant.demands.push_back(use.demand);
    tenant.held.push_back(use.held);
    tenant.occupied.push_back(std::max(occupied, use.held));
    held_.back() = std::min(held_.back() + use.held, kMaxSlots);
    demands_.back() = std::min(demands_.back() + use.demand, kMaxSlots);
  }

  void plan_tenant(std::string_view name, const Tenant& tenant, std::int32_t allotted,
                   std::int32_t spare, Slots& of_proxies) {
    const Slots shares = divide(allotted, tenant.demands, turn_);
    Slots caps(shares.size(), kNoLimit);
    if (tenant.capped) {
      const std::int32_t most =
          is_enforced(config_, name) ? std::min(tenant.limit, allotted + spare) : tenant.limit;
      const Slots targets = with_spare(most, with_one_each(most, shares), tenant.held);
      caps = next_caps(tenant.limit, targets, tenant.occupied);
    }
    for (std::size_t i = 0; i < shares.size(); ++i) {
      of_proxies[tenant.proxies[i]] += shares[i];
      Grant* grant = grants_[tenant.proxies[i]];
      if (grant != nullptr && (shares[i] > 0 || tenant.capped))
        grant->tenants.push_back({std::string(name), node_.node, shares[i], caps[i],
                                  tenant.capped ? std::max(caps[i], tenant.occupied[i]) : 0});
    }
  }

  const config::Config& config_;
  const NodeState& node_;
  std::uint64_t turn_;
  std::int32_t available_;
  // Proxies without a report and a claim. Each claims the slot that is left free for it.
  std::int32_t cut_off_without_slot_ = 0;
  std::vector<Grant*> grants_; // of the proxies that take part on this node
  Slots held_;                 // by each of those
  Slots demands_;              // of each of those
  std::map<std::string_view, Tenant> tenants_;
};

} // namespace

std::map<std::string, Grant> plan_grants(const config::Config& config, const Proxies& proxies,
                                         const std::vector<NodeState>& nodes, std::uint64_t turn) {
  std::map<std::string, Grant> grants;
  for (const auto& [id, proxy] : proxies) {
    if (proxy.report && proxy.applied) grants[id] = proxy.grant;
  }
  const Overrides overrides = newest_overrides(proxies);
  for (const NodeState& node : nodes) {
    for (auto& [id, grant] : grants) {
      std::erase_if(grant.tenants,
                    [&node](const TenantGrant& one) { return one.node == node.node; });
      grant.slots.resize(std::max(grant.slots.size(), static_cast<std::size_t>(node.node) + 1));
      grant.slots[static_cast<std::size_t>(node.node)] = 0;
    }
    NodePlanner planner(config, node, turn);
    for (const auto& [id, proxy] : proxies) {
      const auto grant = grants.find(id);
      planner.add(id, proxy, grant != grants.end() ? &grant->second : nullptr);
    }
    planner.plan(overrides);
  }
  return grants;
}

std::map<std::string, std::int32_t> role_limits(const config::Config& config,
                                                const Proxies& proxies) {
  std::map<std::string, std::map<int, std::int32_t>> granted; // by role and node
  for (const auto& [id, proxy] : proxies) {
    for (const TenantGrant& one : proxy.grant.tenants) {
      std::int32_t& sum = granted[role_of(config, one.tenant)][one.node];
      sum = std::min(sum + std::min(std::max(one.cap, one.occupied), kMaxSlots), kMaxSlots);
    }
  }
  std::map<std::string, std::int32_t> limits;
  for (const auto& [name, line] : config.settings.tenants) {
    if (line.user.value_or("").empty()) continue;
    // A limit of 0 would also refuse the login that shows new demand.
    std::int32_t& limit = limits[*line.user] = 1;
    // Standbys replay the same limit. The role may also use tenants that name only a database.
    for (const auto& [node, sum] : granted[*line.user])
      limit = std::max(limit, sum + granted[""][node]);
    for (const auto& [node, sum] : granted[""]) limit = std::max(limit, sum);
  }
  return limits;
}

} // namespace weir::budget
