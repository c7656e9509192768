// The sessions of a writable server that wait for a lock. Health publishes them, from 200 ms after
// the first has begun to wait.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct LockWaits {
  static constexpr std::int64_t kShortestMs = 200;
  static constexpr std::size_t kMost = 512; // the oldest are listed

  struct Wait {
    std::int32_t pid = 0;
    std::int32_t holder = 0; // at the end of the chain of waits; 0 for a prepared transaction
    bool is_for_table = false;
  };
  // The holder that most of them wait for. A queue for a table comes before any other.
  struct Queue {
    std::int32_t holder = 0;
    std::int32_t waiters = 0;
    bool is_for_table = false;
    std::int64_t waited_ms = 0;     // by the first waiter
    std::int64_t holder_age_ms = 0; // of its transaction, or else of its session
    FixedText<112> session;
    FixedText<32> state;
    FixedText<104> statement; // its last one, up to the first constant
  };

  std::int64_t checked_at_ms = 0; // on the monotonic clock
  Queue longest;
  std::size_t count = 0;
  std::array<Wait, kMost> rows{};

  // False while the server or health does not answer.
  bool is_current(std::int64_t now_ms) const {
    return checked_at_ms != 0 && now_ms - checked_at_ms < 3000;
  }
  // Null if that server process does not wait.
  const Wait* find(std::int32_t pid) const {
    const std::span listed = std::span(rows).first(count);
    const auto found = std::ranges::find(listed, pid, &Wait::pid);
    return found != listed.end() ? &*found : nullptr;
  }
};

} // namespace weir::shmem
