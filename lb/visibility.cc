#include "lb/visibility.h"

namespace weir::lb {
namespace {

constexpr std::int64_t kStrictPatience = 50'000;
// Enough for a standby that keeps up: to spare the primary, and to keep the weights.
constexpr std::int64_t kBriefPatience = 10'000;
constexpr std::int64_t kNegligibleLag = 2'000;
constexpr std::int64_t kLongestMove = 500'000;
// A session waits for a move for at most this fraction of the time since its last one.
constexpr std::int64_t kStayPerWait = 20;
// The first sample needs a login. After this time the sampler or the primary has stalled.
constexpr std::int64_t kSamplePatience = 100'000;

// Without this wait, a client that reads more often than the standbys lag could never move.
bool should_wait_to_move(const ReplayWait& wait) {
  const std::int64_t least = wait.falls_back ? kBriefPatience : kNegligibleLag;
  const std::int64_t patience = std::clamp(wait.stayed / kStayPerWait, least, kLongestMove);
  return wait.lag < patience && wait.waited < patience + kSamplePatience;
}

} // namespace

bool should_wait(const ReplayWait& wait) {
  if (wait.lack == Lack::Nothing) return false;
  const bool within_timeout = wait.falls_back && wait.waited < wait.timeout;
  if (within_timeout) return true;
  // The read would hang there, while a standby may soon be allowed to serve it.
  if (wait.falls_back && wait.primary_is_silent) return true;
  if (wait.unanswered >= kSamplePatience) return false;
  if (wait.lack == Lack::EarlierRead) return should_wait_to_move(wait);
  if (!wait.strict || !wait.falls_back || wait.timeout > 0) return false;
  // A standby that has passed the barrier has all synchronous commits. It lacks only unflushed WAL,
  // which can take wal_writer_delay to arrive.
  const std::int64_t patience = wait.lack == Lack::Barrier ? kStrictPatience : kBriefPatience;
  return wait.lag < patience && wait.waited < patience;
}

bool may_draw_again(std::int64_t lag, std::int64_t stayed) {
  return lag < kNegligibleLag || stayed / kStayPerWait >= std::min(lag, kLongestMove);
}

} // namespace weir::lb
