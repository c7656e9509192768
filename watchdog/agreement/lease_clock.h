// The clock of leases and VIP rights. Unlike the monotonic clock, it runs during a suspend.
#pragma once

#include <ctime>

#include "common/base/clock.h"

namespace weir::watchdog {

inline Monotonic lease_clock() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Monotonic(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

// Conversions between the two clocks. {} stays {}.
inline Monotonic by_monotonic_clock(Monotonic time) {
  return time == Monotonic{} ? time : monotonic_now() + (time - lease_clock());
}
inline Monotonic by_lease_clock(Monotonic time) {
  return time == Monotonic{} ? time : lease_clock() + (time - monotonic_now());
}
// For shared memory: monotonic milliseconds, or 0.
inline std::int64_t shared_moment(Monotonic time) {
  return time == Monotonic{} ? 0 : monotonic_milliseconds(by_monotonic_clock(time));
}

} // namespace weir::watchdog
