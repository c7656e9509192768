// When reads share a server connection, and how long they wait for each other. Pure functions.
// All times are in microseconds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace weir::child {

inline constexpr std::int64_t kMaxWorkAheadUs = 2'000;
// A connection takes new reads for this long, so that it soon returns to its pool.
inline constexpr std::int64_t kJoinWindowUs = 2'000;
// A repeated read costs another round trip, and must stay within 20 ms.
inline constexpr std::int64_t kMaxRoundTripUs = 5'000;
// With fewer reads at a time in one pool, sharing saves little and makes the slowest reads slower.
inline constexpr std::size_t kLeastConcurrency = 12;
// More would only compete for the server's processors, and each would stall. Further reads get
// connections of their own.
inline constexpr std::size_t kMaxChannelsPerPool = 4;
inline constexpr std::size_t kMaxChannelReads = 256;
inline constexpr std::size_t kMaxSharedRequest = 8U << 10U;

// The work that a read may find ahead of it. On a connection of its own it would wait for a
// processor instead, for `start_delay`. With idle processors that is short, and reads spread out.
constexpr std::int64_t work_budget(std::int64_t start_delay, bool pool_is_exhausted) {
  return pool_is_exhausted ? kMaxWorkAheadUs : std::min(2 * start_delay, kMaxWorkAheadUs);
}

struct ChannelLoad {
  std::int64_t age = 0; // since its first write, less the round trip
  std::int64_t unanswered_work = 0;
  std::size_t reads = 0; // including the answered ones
};

constexpr bool has_room(const ChannelLoad& load, std::int64_t budget) {
  return load.age <= kJoinWindowUs && load.unanswered_work <= budget &&
         load.reads < kMaxChannelReads;
}

// What a channel does when its running read has taken this long.
enum class Overdue : std::uint8_t {
  No,
  DeclineOthers, // the reads behind it run elsewhere
  Cancel,        // it runs elsewhere too, where its client can cancel it and time limits apply
  Close,         // the server does not react
};

constexpr Overdue judge_wait(std::int64_t waited) {
  constexpr std::int64_t kDeclineAfter = 8'000;
  constexpr std::int64_t kCancelAfter = 100'000;
  constexpr std::int64_t kCloseAfter = 3'000'000;
  if (waited >= kCloseAfter) return Overdue::Close;
  if (waited >= kCancelAfter) return Overdue::Cancel;
  return waited >= kDeclineAfter ? Overdue::DeclineOthers : Overdue::No;
}

} // namespace weir::child
