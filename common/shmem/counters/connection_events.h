// How often server connections were opened and closed, requests retried and sessions pinned, by
// cause (rule 53). Any child adds, and any process reads. The indexes are the enums of
// common/admin/causes.h and pins.h.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "common/shmem/counters/database_counts.h"

namespace weir::shmem {

inline constexpr std::size_t kMaxCloseCauses = 32;
inline constexpr std::size_t kMaxRetryCauses = 16;

template <typename Count> struct EventCounts {
  Count opened{};
  std::array<Count, kMaxCloseCauses> closed{};
  std::array<Count, kMaxRetryCauses> retried{};
  std::array<Count, kMaxPins> pinned{};
  Count internal_errors{}; // see common/base/invariant.h
};

using ConnectionEvents = EventCounts<std::atomic<std::uint64_t>>;
using EventTotals = EventCounts<std::uint64_t>;

inline EventTotals totals_of(const ConnectionEvents& events) {
  EventTotals totals{.opened = events.opened, .internal_errors = events.internal_errors};
  std::ranges::copy(events.closed, totals.closed.begin());
  std::ranges::copy(events.retried, totals.retried.begin());
  std::ranges::copy(events.pinned, totals.pinned.begin());
  return totals;
}

} // namespace weir::shmem
