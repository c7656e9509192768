#include "budget/allocator.h"

#include <algorithm>
#include <numeric>

namespace weir::budget {
namespace {

struct Want {
  std::uint32_t index;
  std::int32_t weight;
  std::int64_t slots;
};

// Gives out the `left` slots that rounding has left, one to each of some of `wants`.
void hand_out(std::int64_t left, std::vector<Want>& wants, std::uint64_t turn, Slots& given) {
  const auto has_none = [&given](const Want& one) { return given[one.index] == 0; };
  const auto others = std::stable_partition(wants.begin(), wants.end(), has_none);
  if (const auto starved = static_cast<std::uint64_t>(others - wants.begin()); starved > 0) {
    const std::uint64_t first = turn % starved * static_cast<std::uint64_t>(left) % starved;
    std::rotate(wants.begin(), wants.begin() + static_cast<std::ptrdiff_t>(first), others);
  }
  // `slots` holds the fraction that was rounded off.
  if (others - wants.begin() < left)
    std::stable_sort(others, wants.end(),
                     [](const Want& a, const Want& b) { return a.slots > b.slots; });
  for (std::int64_t i = 0; i < left; ++i) ++given[wants[static_cast<std::size_t>(i)].index];
}

// Adds a weighted max-min fair division of `slots` to `given`. Returns what nobody wants.
std::int64_t fill(std::int64_t slots, std::vector<Want> wants, std::uint64_t turn, Slots& given) {
  std::int64_t weights = 0;
  for (std::size_t before = 0; before != wants.size() && !wants.empty();) {
    before = wants.size();
    weights = 0;
    for (const Want& one : wants) weights += one.weight;
    std::erase_if(wants, [&, level = slots](const Want& one) {
      if (one.slots * weights > level * one.weight) return false;
      given[one.index] += static_cast<std::int32_t>(one.slots);
      slots -= one.slots;
      return true;
    });
  }
  if (wants.empty()) return slots;
  std::int64_t left = slots;
  for (Want& one : wants) {
    const std::int64_t whole = slots * one.weight / weights;
    given[one.index] += static_cast<std::int32_t>(whole);
    left -= whole;
    one.slots = slots * one.weight % weights;
  }
  if (left > 0) hand_out(left, wants, turn, given);
  return 0;
}

} // namespace

Slots allocate(std::int32_t slots, std::span<const Claim> claims, std::uint64_t turn) {
  Slots given(claims.size(), 0);
  std::vector<Want> guaranteed;
  std::vector<Want> beyond;
  beyond.reserve(claims.size());
  for (std::uint32_t i = 0; i < claims.size(); ++i) {
    const config::TenantPolicy& policy = claims[i].policy;
    const std::int32_t wanted = std::min({claims[i].demand, policy.limit, kMaxSlots});
    const std::int32_t first = std::min(wanted, policy.guarantee);
    if (first > 0) guaranteed.push_back({i, std::min(policy.guarantee, kMaxSlots), first});
    if (wanted > first) beyond.push_back({i, policy.weight, wanted - first});
  }
  const std::int64_t left =
      fill(std::clamp(slots, 0, kMaxSlots), std::move(guaranteed), turn, given);
  if (left > 0) fill(left, std::move(beyond), turn, given);
  return given;
}

Slots divide(std::int32_t slots, std::span<const std::int32_t> demands, std::uint64_t turn) {
  std::vector<Claim> claims;
  claims.reserve(demands.size());
  for (const std::int32_t demand : demands) claims.push_back({std::max(demand, 0)});
  return allocate(slots, claims, turn);
}

Slots with_spare(std::int32_t slots, Slots shares, std::span<const std::int32_t> held) {
  for (const bool for_holders : {true, false}) {
    Slots wanted(shares.size(), kMaxSlots);
    for (std::size_t i = 0; for_holders && i < shares.size(); ++i) wanted[i] = held[i] - shares[i];
    const Slots more = divide(slots - total(shares), wanted);
    for (std::size_t i = 0; i < shares.size(); ++i) shares[i] += more[i];
  }
  return shares;
}

Slots with_one_each(std::int32_t slots, Slots shares) {
  std::int32_t left = slots - total(shares);
  for (std::int32_t& share : shares) {
    if (share > 0 || left <= 0) continue;
    share = 1;
    --left;
  }
  return shares;
}

Slots next_caps(std::int32_t limit, std::span<const std::int32_t> targets,
                std::span<const std::int32_t> occupied) {
  Slots rises(targets.size());
  for (std::size_t i = 0; i < rises.size(); ++i) rises[i] = targets[i] - occupied[i];
  Slots caps = divide(limit - total(occupied), rises);
  for (std::size_t i = 0; i < caps.size(); ++i)
    caps[i] = std::min(targets[i], occupied[i] + caps[i]);
  return caps;
}

std::int32_t total(std::span<const std::int32_t> slots) {
  return static_cast<std::int32_t>(std::min<std::int64_t>(
      std::accumulate(slots.begin(), slots.end(), std::int64_t{0}), kMaxSlots));
}

} // namespace weir::budget
