// How much of a pool one statement may hold, and when its excess is refused. Pure functions.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/clock.h"

namespace weir::child {

// The connections of one pool.
struct PoolUsage {
  std::int64_t capacity = 0;
  std::int64_t busy = 0;
  std::int64_t slow = 0; // of those, held by statements that are not known to be quick
  std::int64_t own = 0;  // of those, held by the statement in question
  // Of those, the ones in child processes where it is quick, and so takes connections unchecked.
  std::int64_t own_unchecked = 0;
  bool turns_over = false; // see UsageCounts::turns_over()
};

// Whether a statement may hold `usage.own` connections while others use the pool. `usage` includes
// the connection that it asks for.
//
// The main rule is a dynamic threshold, as in a switch's packet buffer: it depends on what is
// free. One slow statement leaves half of the pool, two leave a third, and all give way as the
// others' demand grows.
constexpr bool is_within_share(const PoolUsage& usage) {
  // The connections of a statement that keeps finishing calls soon come free anyway.
  const std::int64_t held_per_free = usage.turns_over ? 4 : 1;
  constexpr std::int64_t kAssuredPart = 10;
  const std::int64_t checked = usage.own - usage.own_unchecked;
  // So a call waits only for earlier calls of its own statement, and none starves.
  const bool is_assured = checked <= 1 + usage.capacity / kAssuredPart;
  const bool leaves_reserve = usage.own <= held_per_free * (usage.capacity - usage.busy);
  // Quick statements can keep a pool full, but must not push a slow one below a quarter. With
  // more, it would take the server's processors from them.
  constexpr std::int64_t kQuickPerSlow = 3;
  const bool is_least_share =
      checked * kQuickPerSlow <= usage.capacity - std::max(usage.slow, checked);
  return is_assured || leaves_reserve || is_least_share;
}

enum class WaitsFor : std::uint8_t {
  Connection, // the pool is full
  Share,      // the statement is over its share
};

// A statement that is over its share may be one of several slow ones, so a fifth is enough.
constexpr bool dominates(const PoolUsage& usage, WaitsFor reason) {
  return usage.own > 0 && usage.own * (reason == WaitsFor::Share ? 5 : 2) >= usage.capacity;
}

// Whether the calls of a dominating statement are refused once they have waited for `timeout`.
// The queue of a fast statement may be a burst, which clears by itself. `overdue_for` is how long
// the statement has had such calls.
constexpr bool is_overload(Monotonic::duration timeout, Monotonic::duration usual_hold,
                           Monotonic::duration overdue_for) {
  constexpr std::chrono::seconds kLongestBurst{5};
  return usual_hold >= timeout / 2 || overdue_for >= kLongestBurst;
}

} // namespace weir::child
