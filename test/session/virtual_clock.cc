#include "test/session/virtual_clock.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>

#include "common/base/check.h"

namespace weir::test {
namespace {

// pgweir uses 0 for "never", and subtracts durations from the time.
constexpr std::chrono::seconds kUptimeAtStart{1'000'000};

VirtualClock*& current_clock() {
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): the C functions need it
  static VirtualClock* clock = nullptr;
  return clock;
}

timespec to_timespec(Time time) {
  const std::chrono::nanoseconds uptime = time + kUptimeAtStart;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(uptime);
  return {seconds.count(), (uptime - seconds).count()};
}

Time to_time(const timespec& uptime) {
  return std::chrono::seconds(uptime.tv_sec) - kUptimeAtStart +
         std::chrono::ceil<Time>(std::chrono::nanoseconds(uptime.tv_nsec));
}

} // namespace

VirtualClock::VirtualClock() {
  WEIR_CHECK(current_clock() == nullptr);
  current_clock() = this;
}

VirtualClock::~VirtualClock() {
  current_clock() = nullptr;
}

void VirtualClock::advance_to(Time time) {
  now_ = std::max(now_, time);
  for (auto& [fd, timer] : timers_) {
    if (timer.due > now_) continue;
    timer.due = kNever;
    WEIR_CHECK(::eventfd_write(timer.signal.get(), 1) == 0);
  }
}

Time VirtualClock::next_precise_timer() const {
  Time next = kNever;
  for (const auto& [fd, timer] : timers_) next = std::min(next, timer.due);
  return next;
}

std::optional<Time> VirtualClock::turn(EventLoop& loop) {
  idle_until_.reset();
  turning_ = &loop;
  loop.turn();
  turning_ = nullptr;
  return idle_until_;
}

void VirtualClock::on_would_wait(int timeout_ms) {
  WEIR_CHECK(turning_ != nullptr);
  idle_until_ = timeout_ms < 0 ? kNever : now_ + std::chrono::milliseconds(timeout_ms);
  event_base_loopbreak(turning_->base());
}

int VirtualClock::create_timer() {
  const int fd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  timers_[fd] = {UniqueFd(::dup(fd))};
  return fd;
}

void VirtualClock::set_timer(int fd, Time due) {
  PreciseTimer& timer = timers_.at(fd);
  eventfd_t expirations = 0;
  ::eventfd_read(timer.signal.get(), &expirations); // setting a timer discards them
  timer.due = due;
}

// The parameters have other names in the C library's headers.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" {

int clock_gettime(clockid_t id, timespec* time) noexcept {
  const bool is_monotonic = id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE;
  // A child balances its clients by its CPU time, which would differ between runs.
  const bool is_cpu_time = id == CLOCK_PROCESS_CPUTIME_ID;
  if (current_clock() == nullptr || !(is_monotonic || is_cpu_time))
    return static_cast<int>(::syscall(SYS_clock_gettime, id, time));
  *time = to_timespec(is_monotonic ? current_clock()->now() : Time{0});
  return 0;
}

int epoll_wait(int fd, epoll_event* events, int room, int timeout_ms) {
  VirtualClock* clock = current_clock();
  const int count = ::epoll_pwait(fd, events, room, clock != nullptr ? 0 : timeout_ms, nullptr);
  if (clock != nullptr && count == 0 && timeout_ms != 0) clock->on_would_wait(timeout_ms);
  return count;
}

int timerfd_create(clockid_t id, int flags) noexcept {
  if (current_clock() != nullptr) return current_clock()->create_timer();
  return static_cast<int>(::syscall(SYS_timerfd_create, id, flags));
}

int timerfd_settime(int fd, int flags, const itimerspec* value, itimerspec* old) noexcept {
  if (current_clock() == nullptr)
    return static_cast<int>(::syscall(SYS_timerfd_settime, fd, flags, value, old));
  WEIR_CHECK(flags == TFD_TIMER_ABSTIME);
  current_clock()->set_timer(fd, to_time(value->it_value));
  return 0;
}

} // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

} // namespace weir::test
