// Time that only passes when nothing is left to do in it: events in the order of their moments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "common/base/clock.h"

namespace weir::sim {

class VirtualTime {
public:
  Monotonic now() const { return now_; }

  void at(Monotonic when, std::function<void()> event) {
    events_.push_back({std::max(when, now_), ++count_, std::move(event)});
    std::push_heap(events_.begin(), events_.end(), later);
  }
  template <typename Duration> void in(Duration delay, std::function<void()> event) {
    at(now_ + std::chrono::duration_cast<Monotonic::duration>(delay), std::move(event));
  }

  // AFTER_EACH: behind every event.
  template <typename AfterEach> void run_until(Monotonic end, AfterEach after_each) {
    while (!events_.empty() && events_.front().when <= end) {
      std::pop_heap(events_.begin(), events_.end(), later);
      Event event = std::move(events_.back());
      events_.pop_back();
      now_ = event.when;
      event.what();
      after_each();
    }
    now_ = end;
  }

private:
  struct Event {
    Monotonic when;
    std::uint64_t number;
    std::function<void()> what;
  };
  static bool later(const Event& a, const Event& b) {
    return a.when != b.when ? a.when > b.when : a.number > b.number;
  }

  Monotonic now_{std::chrono::hours(1)};
  std::uint64_t count_ = 0;
  std::vector<Event> events_;
};

} // namespace weir::sim
