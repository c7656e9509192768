// What one child's statements use now. That child writes, and the others add up the rows with the
// same key. The parent clears the table of a dead child, so no count outlives its owner.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "common/shmem/counters/database_counts.h"
#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// The row of a pool, of a statement in a pool, or of a statement that has a limit.
struct UsageRow {
  // Connections, or the calls of a limited statement. A pool also counts its queued requests.
  std::atomic<std::int32_t> count;
  std::atomic<std::uint32_t> finished;                     // of a statement: its calls so far
  std::array<std::atomic<std::int32_t>, kMaxPins> holders; // see child::Holders
  // Of a statement that is over its share: since when its first call waits (0: none does), and
  // when the child last looked at it. Both are microseconds on the monotonic clock.
  std::atomic<std::int64_t> deferred_since_us;
  std::atomic<std::int64_t> polled_at_us;
  // Of a pool: the two latest statements. With two, each statement can tell if there is another.
  struct User {
    std::atomic<std::uint64_t> fingerprint;
    std::atomic<std::int64_t> at_us;
  };
  std::array<User, 2> users;
};

// A statement that holds a large part of a pool while its further calls wait.
struct PoolFiller {
  std::int64_t seen_at_ms = 0; // on the monotonic clock; 0: never
  std::uint64_t fingerprint = 0;
  std::int32_t connections = 0;
  std::int32_t capacity = 0;
  FixedText<64> database;
  FixedText<64> user;
};

// Set-associative: a key has one of the kWays rows of its set. All zeros is an empty table.
struct UsageTable {
  static constexpr std::size_t kRows = 1024;
  static constexpr std::size_t kWays = 8;
  static constexpr std::size_t kNoRow = kRows;

  static std::size_t first_of_set(std::uint64_t key) { return (key >> 1U) * kWays % kRows; }
  // `key` is not 0.
  std::size_t find(std::uint64_t key) const {
    const std::size_t first = first_of_set(key);
    for (std::size_t row = first; row < first + kWays; ++row) {
      if (keys[row].load(std::memory_order_acquire) == key) return row;
    }
    return kNoRow;
  }
  // The owner gives an unused row to that key.
  void assign(std::size_t row, std::uint64_t key) {
    rows[row].count.store(0, std::memory_order_relaxed);
    rows[row].finished.store(0, std::memory_order_relaxed);
    for (auto& count : rows[row].holders) count.store(0, std::memory_order_relaxed);
    rows[row].deferred_since_us.store(0, std::memory_order_relaxed);
    for (UsageRow::User& user : rows[row].users) user.at_us.store(0, std::memory_order_relaxed);
    keys[row].store(key, std::memory_order_release);
  }
  void clear() {
    for (auto& key : keys) key.store(0, std::memory_order_relaxed);
  }

  alignas(64) std::array<std::atomic<std::uint64_t>, kRows> keys;
  std::array<UsageRow, kRows> rows;
  std::array<Published<PoolFiller>, 8> fillers; // by a hash of the pool
};

} // namespace weir::shmem
