// A one-shot timer for delays below a millisecond. Timer follows the kernel's coarse clock, and can
// fire several milliseconds late.
#pragma once

#include <sys/timerfd.h>
#include <unistd.h>

#include <cstdint>
#include <functional>
#include <utility>

#include "common/base/io/event.h"
#include "common/base/unique_fd.h"

namespace weir {

class PreciseTimer {
public:
  // Aborts if the system has no descriptor left.
  PreciseTimer(EventLoop& loop, std::function<void()> callback)
      : fd_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
    WEIR_CHECK(fd_.valid());
    event_.watch_read(loop, fd_.get(), [this, callback = std::move(callback)] {
      std::uint64_t expirations = 0;
      if (::read(fd_.get(), &expirations, sizeof expirations) <= 0) return;
      due_us_ = 0;
      callback();
    });
  }

  // Fires at this time of monotonic_microseconds(), unless it is set for an earlier one.
  void fire_by(std::int64_t time_us) {
    constexpr std::int64_t kSecond = 1'000'000;
    constexpr std::int64_t kNanoseconds = 1'000;
    if (due_us_ != 0 && due_us_ <= time_us) return;
    due_us_ = time_us;
    itimerspec when{};
    when.it_value.tv_sec = time_us / kSecond;
    when.it_value.tv_nsec = time_us % kSecond * kNanoseconds;
    WEIR_CHECK(::timerfd_settime(fd_.get(), TFD_TIMER_ABSTIME, &when, nullptr) == 0);
  }

private:
  UniqueFd fd_;
  FdEvent event_;
  std::int64_t due_us_ = 0; // 0: not set
};

} // namespace weir
