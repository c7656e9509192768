// Predicts from a statement's recent runs whether other clients' reads may queue behind it.
// Only the child that owns the statement's row uses it. All zeros is the initial state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace weir::shmem {

class RecentRuns {
public:
  static constexpr std::int64_t kMaxWorkUs = 500;
  static constexpr std::size_t kMaxReplySize = 8U << 10U;
  static constexpr std::uint32_t kRegularRunsNeeded = 16;
  static constexpr std::int64_t kSlowUs = 8'000;

  // The server's time for one run. Nothing if the statement should have a connection of its own.
  std::optional<std::int64_t> expected_work_us(std::int64_t now_ms) const {
    const bool is_short = regular_runs_ >= kRegularRunsNeeded && work_us_ <= kMaxWorkUs;
    return is_short && now_ms >= rests_until_ms_ ? std::optional(work_us_) : std::nullopt;
  }

  // A run has succeeded. `work_us` is an upper bound, without the network's round trip.
  void add_run(std::int64_t work_us, std::size_t reply_size);
  // The same on a shared connection, where it also makes up for earlier stalls.
  void add_shared_run(std::int64_t work_us, std::size_t reply_size);
  // A run has failed, has sent a notice, or is taking long.
  void add_irregular_run() { regular_runs_ = 0; }
  // A run has blocked a shared connection for this long. A statement that does so too often rests
  // for a second, and each time again for twice as long.
  void add_stall(std::int64_t duration_us, std::int64_t now_ms);

private:
  std::int64_t work_us_ = 0; // 0: unknown
  std::int64_t rests_until_ms_ = 0;
  std::int64_t debt_ = 0; // the number of runs that would make up for the stalls
  std::uint32_t regular_runs_ = 0;
  std::uint32_t rests_ = 0;
};

} // namespace weir::shmem
