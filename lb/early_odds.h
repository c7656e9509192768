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

  // Call for each early read that could query its standby's position in the same request. The
  // position that pgweir knows is a round trip old, so with distant servers it often lacks a
  // commit.
  bool wants_position(std::int64_t round_trip) {
    constexpr std::int64_t kDistant = 1'000;
    if (queries_left_ < 0) ++queries_left_;
    if (queries_left_ <= 0 || round_trip < kDistant) return false;
    --queries_left_;
    return true;
  }
  // The known position has failed a test, whether or not a queried one has passed it.
  void on_position_outdated() {
    constexpr int kQueries = 256;
    if (queries_left_ >= 0) queries_left_ = kQueries;
  }
  // That costs a connection.
  void on_query_failed() {
    constexpr int kReadsWithout = 100'000;
    queries_left_ = -kReadsWithout;
  }

private:
  static constexpr int kPass = 16;
  static constexpr int kMost = 16 * kPass;
  int credit_ = kMost;
  int queries_left_ = 0; // negative during a pause
};

} // namespace weir::lb
