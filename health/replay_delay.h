// How long a standby usually takes to replay a position after the primary has reported it. Pure.
// Times are in microseconds.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace weir::health {

class ReplayDelay {
public:
  // The standby has reached a position that was first sampled at `since`. It did so between its
  // samples at `lacked_at` and `had_at`. If those are far apart, they confirm any estimate.
  void on_reached(std::int64_t since, std::int64_t lacked_at, std::int64_t had_at) {
    const std::int64_t least = std::max<std::int64_t>(lacked_at - since, 0);
    recent_[next_++ % recent_.size()] = std::clamp(median_, least, std::max(had_at - since, least));
    auto sorted = recent_;
    std::ranges::sort(sorted);
    median_ = sorted[sorted.size() / 2];
    reached_at_ = had_at;
  }
  // 0 if the standby has not made progress for a while.
  std::int64_t at(std::int64_t now) const {
    constexpr std::int64_t kLifetime = 3'000'000;
    return now - reached_at_ < kLifetime ? median_ : 0;
  }

private:
  std::array<std::int64_t, 5> recent_{};
  std::size_t next_ = 0;
  std::int64_t median_ = 0;
  std::int64_t reached_at_ = 0;
};

} // namespace weir::health
