// What was sent to one node from one child's slot, by kind of statement and by the reason why it
// was sent there. Only that child adds (a relaxed load and a store, so no two processors fight for
// the line); anybody sums them up. The counts are of the slot, since pgweir started: they outlive
// its children.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "common/shmem/histogram.h"

namespace weir::shmem {

// Pgpool-II's classes of SHOW POOL_BACKEND_STATS.
enum class StatementClass : std::uint8_t { Select, Insert, Update, Delete, Ddl, Other };
enum class ErrorClass : std::uint8_t { Panic, Fatal, Error };

inline constexpr std::size_t kStatementClasses = 6;
inline constexpr std::size_t kErrorClasses = 3;
// shared memory does not know the reasons, only their numbers
inline constexpr std::size_t kMaxReasons = 128;

// What became of a read on a shared connection.
enum class SharedRead : std::uint8_t { Answered, Repeated };
inline constexpr std::size_t kSharedReadOutcomes = 2;

// Why a read that a node's weight gave it ran elsewhere.
enum class Diversion : std::uint8_t { Lag, Slow, Recovering, NoConnection };
inline constexpr std::size_t kDiversions = 4;

// The sum over all slots, or part of it.
struct NodeTotals {
  std::array<std::uint64_t, kStatementClasses> statements{};
  std::array<std::uint64_t, kErrorClasses> errors{};
  std::array<std::uint64_t, kMaxReasons> decisions{};  // sent there, by number of the reason
  std::array<std::uint64_t, kMaxReasons> dry_runs{};   // would have been, with routing_dry_run
  std::array<std::uint64_t, kMaxReasons> as_primary{}; // the decisions while it was the primary
  BucketCounts query_times{};                          // from sending a query to its ReadyForQuery
  std::uint64_t query_us = 0;
  std::array<std::uint64_t, kSharedReadOutcomes> shared_reads{};
  std::array<std::uint64_t, kDiversions> diversions{};

  std::uint64_t of(StatementClass kind) const { return statements[static_cast<std::size_t>(kind)]; }
  std::uint64_t of(ErrorClass kind) const { return errors[static_cast<std::size_t>(kind)]; }
};

class NodeCounts {
public:
  // The slot's child only. A reason beyond the table is not counted.
  void count(StatementClass kind) { add(statements_[static_cast<std::size_t>(kind)]); }
  void count(ErrorClass kind) { add(errors_[static_cast<std::size_t>(kind)]); }
  void count(SharedRead outcome) { add(shared_reads_[static_cast<std::size_t>(outcome)]); }
  void count(Diversion cause) { add(diversions_[static_cast<std::size_t>(cause)]); }
  void count_decision(std::size_t reason) {
    if (reason < kMaxReasons) add(decisions_[reason]);
  }
  void count_dry_run(std::size_t reason) {
    if (reason < kMaxReasons) add(dry_runs_[reason]);
  }
  void count_as_primary(std::size_t reason) {
    if (reason < kMaxReasons) add(as_primary_[reason]);
  }
  void add_query(std::uint64_t microseconds) {
    query_times_.add(microseconds);
    add(query_us_, microseconds);
  }
  // Anybody.
  void add_to(NodeTotals& totals) const {
    sum(totals.statements, statements_);
    sum(totals.errors, errors_);
    sum(totals.decisions, decisions_);
    sum(totals.dry_runs, dry_runs_);
    sum(totals.as_primary, as_primary_);
    sum(totals.shared_reads, shared_reads_);
    sum(totals.diversions, diversions_);
    query_times_.add_to(totals.query_times);
    totals.query_us += query_us_.load(std::memory_order_relaxed);
  }
  std::uint64_t selects() const { return statements_[0].load(std::memory_order_relaxed); }

private:
  using Count = std::atomic<std::uint64_t>;
  static void add(Count& count, std::uint64_t amount = 1) {
    count.store(count.load(std::memory_order_relaxed) + amount, std::memory_order_relaxed);
  }
  template <std::size_t N>
  static void sum(std::array<std::uint64_t, N>& into, const std::array<Count, N>& counts) {
    for (std::size_t i = 0; i < N; ++i) into[i] += counts[i].load(std::memory_order_relaxed);
  }

  std::array<Count, kStatementClasses> statements_{};
  std::array<Count, kErrorClasses> errors_{};
  std::array<Count, kMaxReasons> decisions_{};
  std::array<Count, kMaxReasons> dry_runs_{};
  std::array<Count, kMaxReasons> as_primary_{};
  Histogram query_times_;
  Count query_us_{};
  std::array<Count, kSharedReadOutcomes> shared_reads_{};
  std::array<Count, kDiversions> diversions_{};
};

static_assert(StatementClass::Select == StatementClass{0} &&
              std::atomic<std::uint64_t>::is_always_lock_free);

} // namespace weir::shmem
