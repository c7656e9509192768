// A monotonic clock that moves only when the test moves it.
//
// The test program defines its own clock_gettime(), epoll_wait() and timerfd functions, which hide
// those of the C library. So pgweir and libevent run unchanged, and the product pays nothing.
// Without a VirtualClock these functions make their system calls. Only one thread may use it.
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "common/base/io/event_loop.h"
#include "common/base/unique_fd.h"

namespace weir::test {

// A duration, or the time since the clock was created.
using Time = std::chrono::microseconds;
inline constexpr Time kNever = std::chrono::hours(100'000);

// At most one exists at a time.
class VirtualClock {
public:
  VirtualClock();
  ~VirtualClock();
  VirtualClock(const VirtualClock&) = delete;
  VirtualClock& operator=(const VirtualClock&) = delete;

  Time now() const { return now_; }
  // Expires the PreciseTimers that are due by then.
  void advance_to(Time time);
  Time next_precise_timer() const;

  // Runs one turn without waiting. If the loop had nothing to do, returns when its next timer is
  // due.
  std::optional<Time> turn(EventLoop& loop);

  // For the replaced functions.
  void on_would_wait(int timeout_ms);
  int create_timer();
  void set_timer(int fd, Time due);

private:
  struct PreciseTimer {
    UniqueFd signal; // a duplicate, because the owner may close its descriptor at any time
    Time due = kNever;
  };

  Time now_{0};
  std::map<int, PreciseTimer> timers_;
  EventLoop* turning_ = nullptr;
  std::optional<Time> idle_until_;
};

} // namespace weir::test
