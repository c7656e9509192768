// Whether a strict read should be sent together with its WAL sample. One that then fails its test
// runs twice, so reads are sent early only while most pass, and only if they are short enough for
// the sample's time to matter. Pure. Times are in microseconds.
#pragma once

#include <algorithm>
#include <cstdint>

namespace weir::lb {

// `usual_time` is 0 for a statement that has not been measured.
inline bool gains_from_early_read(std::int64_t usual_time, std::int64_t sample_time) {
  constexpr std::int64_t kSamplesPerRead = 4;
  constexpr std::int64_t kAlwaysShort = 1'000;
  return usual_time > 0 && usual_time <= kAlwaysShort + kSamplesPerRead * sample_time;
}

// A failed test adds no delay, only work. So reads go early while fewer than half fail on an idle
// standby, and fewer than one in nine on a busy one. If all fail, at most one in 17 goes early.
class EarlyOdds {
public:
  // Call for each read that could go early.
  bool allows_try() {
    if (credit_ >= 0) return true;
    ++credit_;
    return false;
  }
  void on_passed() { credit_ = std::min(credit_ + kPass, kMost); }
  // `slowdown`: how many times longer than usual the standby's reads take now.
  void on_failed(double slowdown) {
    constexpr double kBusy = 8;
    const int cost = static_cast<int>(kPass * std::clamp(slowdown, 1.0, kBusy));
    credit_ = std::max(credit_, 0) - cost;
  }
  // Connections are scarce, and an early read keeps one until its sample arrives.
  void on_crowded() { credit_ = std::min(credit_, -2 * kPass); }

private:
  static constexpr int kPass = 16;
  static constexpr int kMost = 16 * kPass;
  int credit_ = kMost;
};

} // namespace weir::lb
