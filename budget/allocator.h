// Divides slots by guarantees and weighted max-min fairness. The same functions divide a budget
// among tenants, a tenant's slots among proxies, and a proxy's among pools. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/config/tenants.h"

namespace weir::budget {

using config::kNoLimit;
using Slots = std::vector<std::int32_t>;

// Stands for a budget that is not known. It keeps all sums within their types.
inline constexpr std::int32_t kMaxSlots = 1'000'000;

struct Claim {
  std::int32_t demand = 0; // 0 to kMaxSlots
  config::TenantPolicy policy{};
};

// No claim gets more than its demand or limit, and no slot is left while one wants more.
// Guarantees come first, scaled down if they do not fit. The rest is shared by weight. If there
// are too few slots for all, claims take turns as `turn` advances.
Slots allocate(std::int32_t slots, std::span<const Claim> claims, std::uint64_t turn);

// allocate() with equal weights and no guarantees.
Slots divide(std::int32_t slots, std::span<const std::int32_t> demands, std::uint64_t turn = 0);

// `shares` plus equal parts of what they leave of `slots`. Those who hold more than their share
// are served first, so that idle connections stay open.
Slots with_spare(std::int32_t slots, Slots shares, std::span<const std::int32_t> held);

// Raises shares of 0 to 1, as far as `shares` leave any of `slots`.
Slots with_one_each(std::int32_t slots, Slots shares);

// Moves caps towards `targets` without exceeding `limit` in between: a cap rises only by slots
// that nobody occupies. `occupied` is what each party may hold until it has seen its new cap.
Slots next_caps(std::int32_t limit, std::span<const std::int32_t> targets,
                std::span<const std::int32_t> occupied);

// At most kMaxSlots.
std::int32_t total(std::span<const std::int32_t> slots);

} // namespace weir::budget
