#include "budget/slot_claim.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <utility>

namespace weir::budget {
namespace {

// The most connections that a proxy can still have, whose session was missed at `gone_ms`. If its
// machine has sent anything since, the kernel there has closed the idle ones, and only the
// transactions that began within the claim remain.
std::int32_t left_behind(const std::string& address, std::int64_t gone_ms,
                         const std::vector<ServerSession>& sessions, std::int64_t sent_ms) {
  bool machine_lives = false;
  std::int32_t all = 0;
  std::int32_t old_transactions = 0;
  for (const ServerSession& one : sessions) {
    if (one.address != address) continue;
    ++all;
    machine_lives |= sent_ms - one.statement_age_ms > gone_ms;
    if (one.transaction_age_ms >= 0 && sent_ms - one.transaction_age_ms <= gone_ms + kClaimLeaseMs)
      ++old_transactions;
  }
  return machine_lives ? old_transactions : all;
}

} // namespace

std::string application_name(const Presence& presence) {
  const auto& [most, standing, burst] = presence.service;
  return fmt::format("pgweir budget {} {} {} {} {} {}", presence.proxy, presence.slots,
                     presence.open, most, standing, burst);
}

std::optional<Presence> parse_presence(std::string_view name) {
  constexpr std::string_view kPrefix = "pgweir budget ";
  if (!name.starts_with(kPrefix)) return std::nullopt;
  Presence one;
  auto& [most, standing, burst] = one.service;
  std::istringstream fields{std::string(name.substr(kPrefix.size()))};
  if (!(fields >> one.proxy >> one.slots >> one.open >> most >> standing >> burst))
    return std::nullopt;
  const auto [low, high] = std::minmax({one.slots, one.open, most, standing, burst});
  return low >= 0 && high <= kMaxSlots ? std::optional(one) : std::nullopt;
}

std::int32_t service_slots(std::span<const Presence> proxies, std::int32_t open) {
  constexpr std::int32_t kBursts = 2;
  constexpr std::int32_t kForNewProxy = 3;
  Slots most;
  Slots standing;
  std::int32_t burst = 0;
  for (const Presence& one : proxies) {
    if (one.service.most == 0) continue; // it has left
    most.push_back(one.service.most);
    standing.push_back(one.service.standing);
    burst = std::max(burst, one.service.burst);
  }
  if (most.empty()) return 0;
  const std::int32_t wanted = std::max(total(standing) + kBursts * burst, open + kForNewProxy);
  return std::clamp(wanted, std::ranges::max(most), total(most));
}

void SlotClaim::set_target(std::int32_t slots) {
  target_ = slots;
  honored_ = std::min(honored_, slots);
}

const Presence& SlotClaim::announce(std::int32_t held, ServiceNeed need) {
  own_.slots = std::max({held, honored_, std::min(target_, room_)});
  own_.open = held;
  own_.service = need;
  return own_;
}

SlotClaim::Saved SlotClaim::saved() const {
  Saved saved{honored_, room_, budget_, valid_until_ms_, watched_since_ms_, {}};
  for (const auto& [id, seen] : proxies_) saved.proxies.push_back(seen);
  return saved;
}

void SlotClaim::restore(const Saved& saved) {
  honored_ = saved.honored;
  room_ = saved.room;
  budget_ = saved.budget;
  valid_until_ms_ = saved.valid_until_ms;
  watched_since_ms_ = saved.watched_since_ms;
  for (const Seen& seen : saved.proxies) proxies_[seen.presence.proxy] = seen;
}

bool SlotClaim::needs_sessions() const {
  return std::ranges::any_of(proxies_, [](const auto& one) { return one.second.gone_ms != 0; });
}

void SlotClaim::note_proxies(const ServerSight& sight, std::int64_t now_ms) {
  for (auto& [id, seen] : proxies_) seen.gone_ms = seen.gone_ms != 0 ? seen.gone_ms : now_ms;
  for (const Presence& one : sight.proxies) {
    // An old session of the same proxy may still be there.
    Seen& seen = proxies_.try_emplace(one.proxy, Seen{one}).first->second;
    if (seen.gone_ms != 0 || one.slots > seen.presence.slots) seen = {one};
  }
}

void SlotClaim::update_departed(const ServerSight& sight, std::int64_t sent_ms,
                                std::int64_t now_ms) {
  // A proxy that has just gone may have raised its claim since the last look.
  std::int32_t unclaimed = budget_ - honored_;
  for (const auto& [id, seen] : proxies_)
    unclaimed = std::max(unclaimed - (id != own_.proxy ? seen.presence.slots : 0), 0);
  for (auto one = proxies_.begin(); one != proxies_.end();) {
    auto& [presence, gone_ms] = one->second;
    const bool expired = gone_ms != 0 && sent_ms - gone_ms > kClaimLeaseMs;
    if (gone_ms == now_ms) presence.slots += std::exchange(unclaimed, 0);
    if (gone_ms != 0) presence.open = 0;
    if (expired) {
      presence.open = presence.slots =
          std::min(presence.slots, left_behind(presence.address, gone_ms, sight.sessions, sent_ms));
      presence.service = {};
    }
    one = expired && presence.slots == 0 ? proxies_.erase(one) : std::next(one);
  }
}

void SlotClaim::saw(const ServerSight& sight, std::int64_t sent_ms, std::int64_t now_ms,
                    std::int32_t cap) {
  // During a gap, a claim may have come and gone unseen.
  if (now_ms > valid_until_ms_) watched_since_ms_ = now_ms;
  note_proxies(sight, now_ms);
  update_departed(sight, sent_ms, now_ms);
  Slots open;
  std::vector<Presence> proxies;
  Slots claimed;
  for (const auto& [id, seen] : proxies_) {
    open.push_back(seen.presence.open);
    proxies.push_back(seen.presence);
    claimed.push_back(id != own_.proxy ? seen.presence.slots : 0);
  }
  others_.saw(sight.clients - total(open), now_ms);
  server_slots_ = sight.slots;
  service_slots_ = service_slots(proxies, sight.service);
  budget_ = std::min(std::max(server_slots_ - service_slots_ - others_.peak(), 1), cap);
  room_ = std::max(budget_ - total(claimed), 0);
  const bool knows_all = now_ms - watched_since_ms_ > kClaimLeaseMs;
  honored_ =
      std::min({target_, own_.slots, std::max(knows_all ? room_ : 0, continuous_ ? honored_ : 0)});
  continuous_ = true;
  valid_until_ms_ = sent_ms + kClaimLeaseMs;
}

std::string SlotClaim::shortage() const {
  const std::int32_t proxies = static_cast<std::int32_t>(proxies_.size());
  if (room_ > 0) return fmt::format("the leader has granted it none of {} free connections", room_);
  if (budget_ >= proxies)
    return fmt::format("the other proxies have {} of its {} connections, and their sessions or "
                       "transactions have not released any",
                       budget_ - room_, budget_);
  if (server_slots_ - service_slots_ - others_.peak() >= proxies)
    return fmt::format("connection_budget is {} for {} proxies", budget_, proxies);
  return fmt::format("the budget is {} for {} proxies, because their service connections take {} "
                     "of the server's {} slots, and other clients take {}",
                     budget_, proxies, service_slots_, server_slots_, others_.peak());
}

bool SlotClaim::is_settled(std::int32_t held) const {
  return continuous_ && honored_ == target_ && own_.slots == honored_ && own_.open == held;
}

std::optional<NodeState> SlotClaim::state(int node, std::int64_t now_ms) const {
  if (now_ms > valid_until_ms_ || valid_until_ms_ - watched_since_ms_ <= 2 * kClaimLeaseMs)
    return std::nullopt;
  NodeState state{node, budget_, {}};
  for (const auto& [id, seen] : proxies_) state.claims[id] = seen.presence.slots;
  return state;
}

} // namespace weir::budget
