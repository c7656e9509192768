#include "budget/slot_claim.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace weir::budget {

std::string application_name(const Presence& presence) {
  return fmt::format("pgweir budget {} {} {} {}", presence.proxy, presence.slots, presence.open,
                     presence.service);
}

std::optional<Presence> parse_presence(std::string_view name) {
  constexpr std::string_view kPrefix = "pgweir budget ";
  if (!name.starts_with(kPrefix)) return std::nullopt;
  Presence one;
  std::istringstream fields{std::string(name.substr(kPrefix.size()))};
  const bool valid = fields >> one.proxy >> one.slots >> one.open >> one.service &&
                     std::min({one.slots, one.open, one.service}) >= 0 &&
                     std::max({one.slots, one.open, one.service}) <= kMaxSlots;
  return valid ? std::optional(one) : std::nullopt;
}

void SlotClaim::set_target(std::int32_t slots) {
  target_ = slots;
  honored_ = std::min(honored_, slots);
}

const Presence& SlotClaim::announce(std::int32_t held, std::int32_t service) {
  own_.slots = std::max({held, honored_, std::min(target_, room_)});
  own_.open = held;
  own_.service = service;
  return own_;
}

void SlotClaim::note_proxies(const ServerSight& sight, std::int64_t now_ms) {
  const bool complete = orphans_ == 0 && std::ranges::none_of(proxies_, [](const auto& one) {
                          return one.second.gone_ms != 0;
                        });
  // A baseline that is too low would count other programs as orphans for ever. Single samples are
  // often too low while connections change hands, and the peak needs some time.
  const bool has_peak = now_ms - watched_since_ms_ > kClaimLeaseMs;
  if (complete) baseline_ = std::max(others_.peak(), has_peak ? 0 : others_.highest_since(0));
  for (auto& [id, seen] : proxies_) seen.gone_ms = seen.gone_ms != 0 ? seen.gone_ms : now_ms;
  for (const Presence& one : sight.proxies) {
    // An old session of the same proxy may still be there.
    Seen& seen = proxies_.try_emplace(one.proxy, Seen{one}).first->second;
    if (seen.gone_ms != 0 || one.slots > seen.presence.slots) seen = {one};
  }
  std::erase_if(proxies_, [&](const auto& one) {
    const bool expired = one.second.gone_ms != 0 && now_ms - one.second.gone_ms > kClaimLeaseMs;
    if (expired) orphans_ = std::min(orphans_ + one.second.presence.slots, kMaxSlots);
    return expired;
  });
}

void SlotClaim::saw(const ServerSight& sight, std::int64_t sent_ms, std::int64_t now_ms,
                    std::int32_t cap) {
  // During a gap, a claim may have come and gone unseen.
  if (now_ms > valid_until_ms_) watched_since_ms_ = now_ms;
  note_proxies(sight, now_ms);
  Slots open;
  Slots service;
  Slots claimed;
  for (const auto& [id, seen] : proxies_) {
    open.push_back(seen.gone_ms == 0 ? seen.presence.open : 0);
    service.push_back(seen.presence.service);
    claimed.push_back(id != own_.proxy ? seen.presence.slots : 0);
  }
  others_.saw(sight.clients - total(open), now_ms);
  // A proxy announces a closed connection within kCalmMs. Until then the samples are too low.
  constexpr std::int64_t kCalmMs = 400;
  orphans_ = std::clamp(others_.highest_since(now_ms - kCalmMs) - baseline_, 0, orphans_);
  budget_ = std::max(
      std::min(std::max(sight.slots - total(service) - others_.peak(), 1), cap - orphans_), 0);
  room_ = std::max(budget_ - total(claimed), 0);
  const bool knows_all = now_ms - watched_since_ms_ > kClaimLeaseMs;
  honored_ =
      std::min({target_, own_.slots, std::max(knows_all ? room_ : 0, continuous_ ? honored_ : 0)});
  continuous_ = true;
  valid_until_ms_ = sent_ms + kClaimLeaseMs;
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
