#include "common/shmem/recent_runs.h"

#include <algorithm>

namespace weir::shmem {
namespace {

// A stall of 50 ms takes 20,000 runs to make up for. The limit allows for a few in a row, because a
// busy machine causes some.
constexpr std::int64_t kDebtPerMillisecond = 400;
constexpr std::int64_t kDebtLimit = 50'000;
constexpr std::int64_t kLongestCountedStallMs = 100;
constexpr std::int64_t kFirstRestMs = 1'000;
constexpr std::uint32_t kMaxRestDoublings = 6;

} // namespace

// Under load, most of a run's time is spent waiting for a processor, so the estimate follows the
// fastest recent runs: it falls at once and rises slowly.
void RecentRuns::add_run(std::int64_t work_us, std::size_t reply_size) {
  const std::int64_t sample = std::max<std::int64_t>(work_us, 1);
  work_us_ = work_us_ == 0 ? sample : std::min(sample, work_us_ + (work_us_ / 64) + 1);
  if (sample >= kSlowUs || reply_size > kMaxReplySize) return add_irregular_run();
  regular_runs_ = std::min(regular_runs_ + 1, kRegularRunsNeeded);
}

void RecentRuns::add_shared_run(std::int64_t work_us, std::size_t reply_size) {
  add_run(work_us, reply_size);
  if (debt_ > 0 && --debt_ == 0) rests_ = 0;
}

void RecentRuns::add_stall(std::int64_t duration_us, std::int64_t now_ms) {
  add_irregular_run();
  if (now_ms < rests_until_ms_) return; // several connections have stalled together
  debt_ += std::min(duration_us / 1000, kLongestCountedStallMs) * kDebtPerMillisecond;
  if (debt_ <= kDebtLimit) return;
  debt_ = kDebtLimit;
  rests_until_ms_ = now_ms + (kFirstRestMs << rests_);
  rests_ = std::min(rests_ + 1, kMaxRestDoublings);
}

} // namespace weir::shmem
