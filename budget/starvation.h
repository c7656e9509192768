// Decides whether a proxy starves on one node: clients wait, and its grant stays 0. A short wait is
// normal while slots move between proxies. Pure. Times are monotonic milliseconds.
#pragma once

#include <cstdint>
#include <optional>

namespace weir::budget {

class Starvation {
public:
  static constexpr std::int64_t kAfterMs = 1500;
  // A proxy may get a slot only for its demand, so it has to attract clients again at some time.
  static constexpr std::int64_t kForgetMs = 10'000;

  void observe(std::int32_t granted, bool clients_wait, std::int64_t now_ms) {
    if (granted != 0 || now_ms - last_wait_ms_ > kForgetMs) first_wait_ms_.reset();
    if (granted != 0 || !clients_wait) return;
    if (!first_wait_ms_) first_wait_ms_ = now_ms;
    last_wait_ms_ = now_ms;
  }
  bool starved() const { return first_wait_ms_ && last_wait_ms_ - *first_wait_ms_ >= kAfterMs; }

private:
  std::optional<std::int64_t> first_wait_ms_;
  std::int64_t last_wait_ms_ = 0;
};

} // namespace weir::budget
