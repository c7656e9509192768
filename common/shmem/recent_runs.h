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
  static constexpr std::int64_t kSlowUs = 30'000;

  // The time by which one run delays the next read on its connection. Nothing if the statement
  // should have a connection of its own.
  std::optional<std::int64_t> expected_work_us(std::int64_t now_ms) const;

  // A run has succeeded on its own connection. The time excludes the network's round trip.
  void add_run(std::int64_t time_us, std::size_t reply_size);
  // One has succeeded on a shared connection, which makes up for earlier stalls. `work_us`: the
  // time between the replies there, unless it was the first.
  void add_shared_run(std::optional<std::int64_t> work_us, std::size_t reply_size,
                      std::int64_t now_ms);
  // A run has failed, has sent a notice, or is taking long.
  void add_irregular_run() { regular_runs_ = 0; }
  // A run has blocked a shared connection for this long.
  void add_stall(std::int64_t duration_us, std::int64_t now_ms);

private:
  void count_run(std::size_t reply_size);
  // No sharing for a while, and each time again for twice as long.
  void rest(std::int64_t now_ms);

  std::int64_t fastest_us_ = 0; // of the recent runs on its own connection
  std::int64_t work_us_ = 0;    // a moving average of the shared runs; 0: unknown
  std::int64_t rests_until_ms_ = 0;
  std::int64_t debt_ = 0; // the number of shared runs that would make up for the stalls
  std::uint32_t regular_runs_ = 0;
  std::uint32_t rests_ = 0;
};

} // namespace weir::shmem
