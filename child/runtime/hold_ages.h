// The ages of one statement's holds, in constant space. Times are in microseconds. Pure.
#pragma once

#include <cstdint>

namespace weir::child {

class HoldAges {
public:
  void add(std::int64_t now) {
    ++count_;
    ++current_.count;
    start_sum_ += now;
  }
  // `since` is the time that add() got.
  void remove(std::int64_t since) {
    --count_;
    start_sum_ -= since;
    if (since >= current_.start) {
      --current_.count;
    } else if (since >= previous_.start) {
      --previous_.count;
    }
  }
  // The holds that are older than `period`, give or take one period.
  std::int32_t count_old(std::int64_t now, std::int64_t period) {
    if (now - current_.start >= period) {
      const bool is_adjacent = now - current_.start < 2 * period;
      previous_ = is_adjacent ? current_ : Period{now, 0};
      current_ = {now, 0};
    }
    return count_ - current_.count - previous_.count;
  }
  // It must have a hold.
  std::int64_t mean_start() const { return start_sum_ / count_; }

private:
  struct Period {
    std::int64_t start = 0;
    std::int32_t count = 0; // of the holds that began in it
  };
  Period current_;
  Period previous_;
  std::int64_t start_sum_ = 0;
  std::int32_t count_ = 0;
};

} // namespace weir::child
