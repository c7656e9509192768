// How many connections of a server belong to other programs. A sample is the server's count less
// pgweir's own, and the two are not taken at one moment. So only a count that lasts is believed:
// pgweir's own connections, which come and go, must not narrow its budget. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

namespace weir::ledger {

class OtherClients {
public:
  static constexpr std::size_t kSamples = 3;
  static constexpr std::int64_t kLastsMs = 1000;
  static constexpr std::int64_t kPeakMs = 15'000;

  void saw(std::int32_t count, std::int64_t now_ms) {
    recent_.push_back({now_ms, std::max(count, 0)});
    while (recent_.size() > kSamples && now_ms - recent_[1].at >= kLastsMs) recent_.pop_front();
    while (!peaks_.empty() && peaks_.back().count <= lasting()) peaks_.pop_back();
    peaks_.push_back({now_ms, lasting()});
    while (now_ms - peaks_.front().at > kPeakMs) peaks_.pop_front();
  }
  // The lowest of the recent samples; 0 until there are enough.
  std::int32_t lasting() const {
    if (recent_.size() < kSamples || recent_.back().at - recent_.front().at < kLastsMs) return 0;
    return std::ranges::min(recent_, {}, &Sample::count).count;
  }
  // The highest lasting() within kPeakMs.
  std::int32_t peak() const { return peaks_.empty() ? 0 : peaks_.front().count; }

private:
  struct Sample {
    std::int64_t at;
    std::int32_t count;
  };
  std::deque<Sample> recent_;
  std::deque<Sample> peaks_; // falling
};

} // namespace weir::ledger
