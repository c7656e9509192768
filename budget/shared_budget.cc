#include "budget/shared_budget.h"

#include <algorithm>

#include "budget/fallback_grant.h"

namespace weir::budget {
namespace {

// Longer than an election takes, also the first one after a start.
constexpr Milliseconds kFallbackDelay{3000};

// Beside the watchdog's prefix and not under it, because members read all keys under theirs.
std::string key_prefix(std::string watchdog_prefix) {
  if (watchdog_prefix.ends_with('/')) watchdog_prefix.pop_back();
  return watchdog_prefix + "-budget/";
}

} // namespace

SharedBudget::SharedBudget(EventLoop& loop, std::unique_ptr<etcd::Kv> store,
                           const config::Config& config, std::string proxy,
                           std::function<void()> on_news)
    : loop_(loop), proxy_(std::move(proxy)), on_news_(std::move(on_news)), store_(std::move(store)),
      exchange_(*store_, key_prefix(config.wd_etcd_prefix), proxy_, on_news_),
      round_(*store_, key_prefix(config.wd_etcd_prefix)) {}

void SharedBudget::note_overrides(const config::Config& config) {
  const std::vector<TenantOverride> before = std::exchange(overrides_, {});
  for (const auto& [name, line] : config.settings.tenants) {
    if (config.sources.at(std::string(config::kTenantPrefix) + name) != "console") continue;
    const config::TenantPolicy policy = config::tenant_policy(config, name);
    const auto old = std::ranges::find(before, name, &TenantOverride::tenant);
    TenantOverride next{name, policy.guarantee, policy.limit, policy.weight,
                        old != before.end() ? old->set_at : 0};
    if (old == before.end() || next != *old)
      next.set_at = std::chrono::floor<Milliseconds>(wall_now().time_since_epoch()).count();
    overrides_.push_back(std::move(next));
  }
}

void SharedBudget::exchange(const std::shared_ptr<const config::Config>& config,
                            std::vector<TenantUse> use, std::uint64_t turn,
                            std::function<void(const Proxies&)> on_round) {
  if (std::exchange(overrides_of_, config) != config) note_overrides(*config);
  std::vector<NodeState> nodes;
  for (auto& [node, presence] : presences_) {
    if (auto state = presence.claim().state(node, monotonic_milliseconds(monotonic_now())))
      nodes.push_back(*std::move(state));
  }
  if (has_leader()) had_leader_at_ = monotonic_now();
  fallback_.reset();
  if (monotonic_now() - had_leader_at_ > kFallbackDelay)
    fallback_ = fallback_grant(*config, exchange_.grant(), proxy_, nodes, use);
  const bool urgent =
      std::ranges::any_of(use, [](const TenantUse& one) { return one.demand > one.held; });
  exchange_.update({applied_, std::move(use), overrides_}, urgent, !nodes.empty());
  if (leads()) round_.run({config, std::move(nodes), turn}, std::move(on_round));
}

void SharedBudget::withdraw() {
  presences_.clear();
  fallback_.reset();
  had_leader_at_ = monotonic_now();
  if (leads()) exchange_.update({applied_, {}, overrides_}, false, false);
}

ServerPresence& SharedBudget::presence(int node) {
  return presences_.try_emplace(node, loop_, node, proxy_, on_news_).first->second;
}

void SharedBudget::keep_nodes(const std::vector<int>& nodes) {
  std::erase_if(presences_,
                [&nodes](const auto& one) { return std::ranges::count(nodes, one.first) == 0; });
}

ledger::NodeGrant SharedBudget::usable(int node) {
  SlotClaim& claim = presence(node).claim();
  claim.set_target(grant().slots_on(node));
  return claim.grant();
}

CarriedBudget SharedBudget::save() {
  CarriedBudget carried{encode(grant()), {}};
  for (auto& [node, presence] : presences_)
    carried.claims.emplace_back(node, presence.claim().saved());
  return carried;
}

void SharedBudget::restore(const CarriedBudget& carried) {
  assume(decode_grant(carried.grant).value_or(Grant{}));
  for (const auto& [node, claim] : carried.claims) presence(node).claim().restore(claim);
}

shmem::NodeBudget SharedBudget::status(int node) {
  const SlotClaim& claim = presence(node).claim();
  const std::optional<NodeState> state = claim.state(node, monotonic_milliseconds(monotonic_now()));
  if (!state) return {node, -1, 0, 0, -1, 0};
  Slots claimed;
  for (const auto& [id, slots] : state->claims) claimed.push_back(slots);
  return {node,
          state->budget,
          claim.other_clients(),
          static_cast<std::int32_t>(claimed.size()),
          total(claimed),
          claim.grant().slots};
}

} // namespace weir::budget
