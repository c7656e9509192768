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

// Reads go early while fewer than a third fail. If all fail, one in 64 does.
class EarlyOdds {
public:
  // Call for each read that could go early.
  bool allows_try() {
    if (credit_ >= 0) return true;
    ++credit_;
    return false;
  }
  void on_tested(bool passed) {
    credit_ = std::clamp(credit_ + (passed ? kPass : -2 * kPass), -4 * kPass, kMost);
  }

private:
  static constexpr int kPass = 32;
  static constexpr int kMost = 16 * kPass;
  int credit_ = kMost;
};

} // namespace weir::lb
