#include "common/shmem/recent_runs.h"

#include <algorithm>

namespace weir::shmem {
namespace {

// On a busy server even the fastest run mostly waits for a processor. Only sharing shows how much
// of the time is work, so a statement below this limit gets a trial.
constexpr std::int64_t kMaxFastestUs = 4'000;
constexpr std::int64_t kTrialWorkUs = 200;
constexpr std::int64_t kLeastWorkUs = 20;
constexpr std::int64_t kFailedTrialDebt = 2'000;

// A busy machine causes short stalls by itself. One of 50 ms takes about 20,000 runs to make up
// for.
constexpr std::int64_t kFreeStallMs = 15;
constexpr std::int64_t kLongestCountedStallMs = 100;
constexpr std::int64_t kDebtPerMillisecond = 600;
constexpr std::int64_t kDebtLimit = 50'000;

constexpr std::int64_t kFirstRestMs = 500;
constexpr std::uint32_t kMaxRestDoublings = 7;

} // namespace

std::optional<std::int64_t> RecentRuns::expected_work_us(std::int64_t now_ms) const {
  const bool is_short = regular_runs_ >= kRegularRunsNeeded && fastest_us_ <= kMaxFastestUs;
  if (!is_short || now_ms < rests_until_ms_) return std::nullopt;
  return std::max(kLeastWorkUs, work_us_ != 0 ? work_us_ : std::min(fastest_us_, kTrialWorkUs));
}

void RecentRuns::count_run(std::size_t reply_size) {
  regular_runs_ = reply_size > kMaxReplySize ? 0 : std::min(regular_runs_ + 1, kRegularRunsNeeded);
}

// The estimate falls at once and rises slowly.
void RecentRuns::add_run(std::int64_t time_us, std::size_t reply_size) {
  const std::int64_t sample = std::max<std::int64_t>(time_us, 1);
  fastest_us_ = fastest_us_ == 0 ? sample : std::min(sample, fastest_us_ + (fastest_us_ / 64) + 1);
  work_us_ = std::min(work_us_, sample);
  sample >= kSlowUs ? add_irregular_run() : count_run(reply_size);
}

void RecentRuns::add_shared_run(std::optional<std::int64_t> work_us, std::size_t reply_size,
                                std::int64_t now_ms) {
  count_run(reply_size);
  if (debt_ > 0 && --debt_ == 0) rests_ = 0;
  const std::optional<std::int64_t> before = expected_work_us(now_ms);
  if (!work_us || !before) return;
  // The cap keeps a few delays of the process from ending the sharing.
  work_us_ = *before + ((std::min(*work_us, 2 * kMaxWorkUs) - *before) / 32);
  if (work_us_ <= kMaxWorkUs) return;
  work_us_ = 0;
  debt_ = std::max(debt_, kFailedTrialDebt);
  rest(now_ms);
}

void RecentRuns::add_stall(std::int64_t duration_us, std::int64_t now_ms) {
  add_irregular_run();
  if (now_ms < rests_until_ms_) return; // several connections have stalled together
  const std::int64_t counted = std::clamp(duration_us / 1000, kFreeStallMs, kLongestCountedStallMs);
  debt_ += (counted - kFreeStallMs) * kDebtPerMillisecond;
  if (debt_ <= kDebtLimit) return;
  debt_ = kDebtLimit;
  rest(now_ms);
}

void RecentRuns::rest(std::int64_t now_ms) {
  rests_until_ms_ = now_ms + (kFirstRestMs << rests_);
  rests_ = std::min(rests_ + 1, kMaxRestDoublings);
}

} // namespace weir::shmem
