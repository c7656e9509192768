// What clients have done in one database, as one child's slot has seen it: PgBouncer's statistics.
// Only that child adds (a relaxed load and a store); anybody sums them up. The counts are of the
// slot, since pgweir started: they outlive its children.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "common/shmem/counters/histogram.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// In the order of PgBouncer's columns. Received is bytes from clients, Sent bytes to them from
// servers; times are microseconds.
enum class Traffic : std::uint8_t {
  Assignments, // server connections handed to clients
  Transactions,
  Queries, // groups of requests, up to the answer of the last one
  Received,
  Sent,
  TransactionTime,
  QueryTime,
  WaitTime,     // of clients for server connections
  ClientParses, // Parse messages of clients
  ServerParses, // ... and to servers
  Binds,
  Logins
};
inline constexpr std::size_t kTrafficKinds = 12;
using TrafficSums = std::array<std::uint64_t, kTrafficKinds>;

// How often clients kept a connection between two transactions, by the number of the reason, which
// shared memory does not know.
inline constexpr std::size_t kMaxPins = 16;
using PinSums = std::array<std::uint64_t, kMaxPins>;

class DatabaseCounts {
public:
  std::string_view database() const { return database_.view(); }
  // The slot's child only.
  void add(Traffic kind, std::uint64_t amount = 1) {
    add_as_owner(now_[static_cast<std::size_t>(kind)], amount);
  }
  void add_query(std::uint64_t microseconds) {
    add(Traffic::QueryTime, microseconds);
    query_times_.add(microseconds);
  }
  void add_wait(std::uint64_t microseconds) {
    add(Traffic::WaitTime, microseconds);
    wait_times_.add(microseconds);
  }
  void add_replay_wait(std::uint64_t microseconds) {
    add_as_owner(replay_wait_us_, microseconds);
    replay_waits_.add(microseconds);
  }
  void add_pin(std::size_t reason) { add_as_owner(pins_.at(reason)); }
  // Anybody.
  const Histogram& query_times() const { return query_times_; }
  const Histogram& wait_times() const { return wait_times_; }
  const Histogram& replay_waits() const { return replay_waits_; }
  std::uint64_t replay_wait_us() const { return replay_wait_us_.load(std::memory_order_relaxed); }
  void add_pins_to(PinSums& sums) const { add_counts(sums, pins_); }
  void add_to(TrafficSums& totals) const { add_counts(totals, now_); }
  // What was counted since the last full period began.
  void add_recent_to(TrafficSums& sums) const {
    for (std::size_t i = 0; i < kTrafficKinds; ++i) {
      const std::uint64_t before = before_[i].load(std::memory_order_relaxed);
      sums[i] += std::max(now_[i].load(std::memory_order_relaxed), before) - before;
    }
  }

private:
  friend class DatabaseTable;
  using Counts = std::array<std::atomic<std::uint64_t>, kTrafficKinds>;
  static void copy(Counts& into, const Counts& from) {
    for (std::size_t i = 0; i < kTrafficKinds; ++i)
      into[i].store(from[i].load(std::memory_order_relaxed), std::memory_order_relaxed);
  }

  FixedText<64> database_;
  Counts now_{};
  Histogram query_times_;
  Histogram wait_times_;
  Histogram replay_waits_;
  std::atomic<std::uint64_t> replay_wait_us_{0};
  Counts before_{};  // at the start of the last full period
  Counts current_{}; // at the start of the one under way
  std::array<std::atomic<std::uint64_t>, kMaxPins> pins_{};
};

// The databases of one slot. All zeros is an empty table. A row is whole before `used_` says that
// it is there.
class DatabaseTable {
public:
  static constexpr std::uint32_t kMaxDatabases = 4096;

  // The name of the last row, which counts all databases for which there is no room.
  static constexpr std::string_view kOther = "(other)";

  // The slot's child only: the row of DATABASE, a new one if need be. A name longer than 63 bytes
  // is cut, as servers do.
  DatabaseCounts* row_of(std::string_view database) {
    const std::uint32_t used = used_.load(std::memory_order_relaxed) % (kMaxDatabases + 1);
    FixedText<64> name;
    name.assign(database);
    const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>()(name.view()));
    for (std::uint32_t i = 0; i < used; ++i) {
      if (hashes_[i] == hash && rows_[i].database_.view() == name.view()) return &rows_[i];
    }
    if (used == kMaxDatabases) return &rows_.back();
    if (used == kMaxDatabases - 1) name.assign(kOther);
    hashes_[used] = hash;
    rows_[used].database_ = name;
    used_.store(used + 1, std::memory_order_release);
    return &rows_[used];
  }
  // The slot's child only, at least once a second: a period ends when PERIOD_MS have passed since
  // it began.
  void turn(std::int64_t now_ms, std::int64_t period_ms) {
    const std::int64_t began = current_ms_.load(std::memory_order_relaxed);
    if (began == 0) {
      before_ms_.store(now_ms, std::memory_order_relaxed);
      current_ms_.store(now_ms, std::memory_order_relaxed);
      return;
    }
    if (now_ms - began < period_ms) return;
    for (std::uint32_t i = 0; i < used(); ++i) {
      DatabaseCounts::copy(rows_[i].before_, rows_[i].current_);
      DatabaseCounts::copy(rows_[i].current_, rows_[i].now_);
    }
    before_ms_.store(began, std::memory_order_relaxed);
    current_ms_.store(now_ms, std::memory_order_relaxed);
  }

  // Anybody.
  std::uint32_t used() const {
    return std::min(used_.load(std::memory_order_acquire), kMaxDatabases);
  }
  const DatabaseCounts& row(std::uint32_t index) const { return rows_.at(index); }
  // When the last full period began, by the monotonic clock; 0: the slot had no child yet.
  std::int64_t recent_since_ms() const { return before_ms_.load(std::memory_order_relaxed); }

private:
  std::atomic<std::uint32_t> used_{0};
  std::atomic<std::int64_t> before_ms_{0};
  std::atomic<std::int64_t> current_ms_{0};
  // Of the names. Apart from the rows, so that a login does not touch every row.
  std::array<std::uint32_t, kMaxDatabases> hashes_{};
  std::array<DatabaseCounts, kMaxDatabases> rows_{};
};

static_assert(static_cast<std::size_t>(Traffic::Logins) + 1 == kTrafficKinds);

} // namespace weir::shmem
