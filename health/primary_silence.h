// Whether the primary answers the WAL sampler. It owns the start of an outage, and does no I/O.
// Times are in microseconds.
#pragma once

#include <cstdint>
#include <utility>

namespace weir::health {

class PrimarySilence {
public:
  // Before a strict read would give up on the standbys.
  static constexpr std::int64_t kSilentAfter = 25'000;
  // Then the standbys answer in the primary's place.
  static constexpr std::int64_t kOutageAfter = 250'000;

  struct Facts {
    bool is_sampled = false;     // there is a primary, and its last query has not failed
    std::int64_t checked_at = 0; // when a health check was sent that it has answered
  };

  void on_asked(std::int64_t now) {
    if (unanswered_since_ == 0) unanswered_since_ = now;
  }
  // Also for an error or a refused connection, but not for a timeout.
  void on_answered() { unanswered_since_ = 0; }
  void on_sample() { has_sample_ = true; }

  // True if an outage has begun or ended, or the primary is or was silent.
  bool update(const Facts& facts, std::int64_t now) {
    const std::int64_t waited = unanswered_since_ != 0 ? now - unanswered_since_ : 0;
    // An answered health check shows that only the sampler's connection is at fault.
    const bool is_alive = facts.checked_at > unanswered_since_ + kOutageAfter &&
                          now - facts.checked_at < kCheckLifetime;
    const bool was_silent = std::exchange(silent_, waited >= kSilentAfter && !is_alive);
    // A new primary ends an outage with its first sample.
    const bool answers =
        facts.is_sampled && waited < kOutageAfter && (outage_since_ == 0 || has_sample_);
    if (answers == (outage_since_ == 0)) return silent_ || was_silent;
    outage_since_ = answers ? 0 : now;
    has_sample_ = false;
    return true;
  }

  bool is_silent() const { return silent_; }
  bool is_overdue(std::int64_t now) const {
    return unanswered_since_ != 0 && now - unanswered_since_ >= kSilentAfter;
  }
  std::int64_t outage_since() const { return outage_since_; } // 0: there is none
  // When to call update() again.
  std::int64_t next_update(std::int64_t now) const {
    if (unanswered_since_ == 0) return INT64_MAX;
    return is_overdue(now) ? now + kSilentAfter : unanswered_since_ + kSilentAfter;
  }

private:
  static constexpr std::int64_t kCheckLifetime = 2'000'000;

  std::int64_t unanswered_since_ = 0;
  std::int64_t outage_since_ = 0;
  bool has_sample_ = false; // since the outage began
  bool silent_ = false;
};

} // namespace weir::health
