// The unanswered samples on one connection, and whether another may follow them (rule 58). Pure.
// Times are in microseconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace weir::health {

class SampleFlight {
public:
  static constexpr std::size_t kMaxUnanswered = 8;
  // With a shorter round trip, waiting for a sample costs less than sending another.
  static constexpr std::int64_t kDistant = 500;

  void on_sent(std::int64_t now) { sent_at_.push_back(now); }
  // Returns when that sample was sent.
  std::int64_t on_answered(std::int64_t now) {
    const std::int64_t sent_at = sent_at_.front();
    sent_at_.erase(sent_at_.begin());
    // The first two include the login and the preparation of the statement.
    if (++answers_ > 2) least_time_ = std::min(least_time_, now - sent_at);
    return sent_at;
  }
  // The connection has ended, and the next one may lead elsewhere.
  void reset() { *this = {}; }

  // The shortest so far; 0 while it is unknown.
  std::int64_t round_trip() const { return least_time_ != INT64_MAX ? least_time_ : 0; }
  bool is_distant() const { return round_trip() >= kDistant; }
  // 0 if there is none.
  std::int64_t oldest() const { return sent_at_.empty() ? 0 : sent_at_.front(); }
  // When another sample may follow the unanswered ones; INT64_MAX if none may.
  std::int64_t next_at() const {
    if (!is_distant() || sent_at_.empty() || sent_at_.size() == kMaxUnanswered) return INT64_MAX;
    return sent_at_.back() +
           std::max(round_trip() / static_cast<std::int64_t>(kMaxUnanswered), kDistant);
  }

private:
  std::vector<std::int64_t> sent_at_;
  std::int64_t least_time_ = INT64_MAX;
  std::uint64_t answers_ = 0;
};

} // namespace weir::health
