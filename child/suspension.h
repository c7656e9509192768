// When an idle session is compacted into a snapshot. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/base/clock.h"

namespace weir::child {

// How quickly one client has returned from its snapshots. Restoring costs more than a query, so a
// client that is active often is kept awake longer.
class ReturnHistory {
public:
  static constexpr Milliseconds kSleepAfter{1000};
  // With more idle sessions than this, memory matters more than the cost of restoring.
  static constexpr std::size_t kAwake = 128;

  void on_return(Monotonic::duration idle_for) {
    quick_ = idle_for < kSleepAfter ? std::min<std::uint8_t>(quick_ + 1, kFrequent) : 0;
  }
  // The idle time after which the session is compacted. `shortest` applies in a crowded child.
  Milliseconds suspend_after(std::size_t idle_sessions, Milliseconds shortest) const {
    return idle_sessions > kAwake && quick_ < kFrequent ? shortest : kSleepAfter;
  }

private:
  static constexpr std::uint8_t kFrequent = 2;

  std::uint8_t quick_ = 0; // consecutive returns within kSleepAfter
};

} // namespace weir::child
