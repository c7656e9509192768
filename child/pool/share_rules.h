// How much of a pool one statement may hold while others use it, and when its excess is refused.
// Pure functions. doc/reference/pooling.md states the same rules for operators.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/clock.h"

namespace weir::child {

// A statement is alone in its pool if no other has asked for a connection for this long.
inline constexpr Milliseconds kAloneAfter{2000};
// After this wait, a call may use the reserve.
inline constexpr Milliseconds kReserveWait{200};

struct PoolUsage {
  std::int64_t capacity = 0;
  std::int64_t demand = 0;  // connections in use, and requests that queue for one
  std::int64_t own = 0;     // connections of the statement in question
  std::int64_t idle = 0;    // of `demand`: idle in a transaction, or with an advisory lock
  std::int64_t pinned = 0;  // of `demand`
  std::int64_t reserve = 1; // fair_pool_reserve
};

// Up to this many connections, a statement is served in order of arrival.
constexpr std::int64_t assured_share(std::int64_t capacity) {
  return std::max<std::int64_t>(capacity / 4, 1);
}

// What a statement leaves to the others however long it has waited.
constexpr std::int64_t lasting_reserve(const PoolUsage& usage) {
  return std::max<std::int64_t>(std::min(usage.reserve, usage.capacity / 2), 1);
}

// The pool without its reserve.
constexpr std::int64_t maximum_share(const PoolUsage& usage) {
  constexpr std::int64_t kSmallestWithReserve = 5;
  if (usage.capacity < kSmallestWithReserve) return usage.capacity;
  return usage.capacity - std::max(usage.capacity / 10, lasting_reserve(usage));
}

// How many more connections the statement may take. Negative if it has too many.
constexpr std::int64_t room_for(const PoolUsage& usage, Monotonic::duration waited) {
  const std::int64_t unused = usage.capacity - usage.demand;
  // A pin may give way, but only to a request that queues.
  std::int64_t room = std::min(unused + usage.pinned, maximum_share(usage) - usage.own);
  if (waited >= kReserveWait) {
    // An idle client with locks may be waiting for this call, as with a nested transaction.
    const std::int64_t kept = std::max<std::int64_t>(lasting_reserve(usage) - usage.idle, 0);
    room = std::max(room, std::min(unused - std::min<std::int64_t>(kept, 1),
                                   usage.capacity - kept - usage.own));
  }
  return std::max(room, assured_share(usage.capacity) - usage.own);
}

// The connections that a pool gets beyond its size while so many wait for a lock. It doubles at
// most.
constexpr std::int64_t extra_for_waiters(std::int64_t size, std::int64_t waiters) {
  if (waiters == 0) return 0;
  return std::clamp<std::int64_t>(waiters + assured_share(size) - size, 0, size);
}

// How many of those are open to a BEGIN or SET with which a waiting transaction has begun too. It
// may be for another table, but must leave something for the statements that certainly are.
constexpr std::int64_t extra_for_openers(std::int64_t size, std::int64_t extra) {
  return std::max<std::int64_t>(extra - (assured_share(size) + 1) / 2, 0);
}

// If its calls also wait, the statement is reported.
constexpr bool fills_pool(const PoolUsage& usage) {
  return usage.own > 0 && 2 * usage.own >= usage.capacity;
}

// Whether a call that has waited for overload_wait_timeout beside other statements is refused.
// `finished` counts the statement's calls that have ended during that wait.
constexpr bool is_overload(const PoolUsage& usage, std::int64_t finished) {
  constexpr std::int64_t kBurstTurnovers = 2; // the queue of a quick statement clears by itself
  return usage.own >= maximum_share(usage) && finished < kBurstTurnovers * usage.own;
}

} // namespace weir::child
