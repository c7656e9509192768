// What was sent to one node from one child's slot, by kind of statement and by the reason why it
// was sent there. Only that child adds (a relaxed load and a store, so no two processors fight for
// the line); anybody sums them up. The counts are of the slot, since pgweir started: they outlive
// its children.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "common/shmem/counters/histogram.h"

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
  void count(StatementClass kind) { add_as_owner(statements_[static_cast<std::size_t>(kind)]); }
  void count(ErrorClass kind) { add_as_owner(errors_[static_cast<std::size_t>(kind)]); }
  void count(SharedRead outcome) { add_as_owner(shared_reads_[static_cast<std::size_t>(outcome)]); }
  void count(Diversion cause) { add_as_owner(diversions_[static_cast<std::size_t>(cause)]); }
  void count_decision(std::size_t reason) {
    if (reason < kMaxReasons) add_as_owner(decisions_[reason]);
  }
  void count_dry_run(std::size_t reason) {
    if (reason < kMaxReasons) add_as_owner(dry_runs_[reason]);
  }
  void count_as_primary(std::size_t reason) {
    if (reason < kMaxReasons) add_as_owner(as_primary_[reason]);
  }
  void add_query(std::uint64_t microseconds) {
    query_times_.add(microseconds);
    add_as_owner(query_us_, microseconds);
  }
  // Anybody.
  void add_to(NodeTotals& totals) const {
    add_counts(totals.statements, statements_);
    add_counts(totals.errors, errors_);
    add_counts(totals.decisions, decisions_);
    add_counts(totals.dry_runs, dry_runs_);
    add_counts(totals.as_primary, as_primary_);
    add_counts(totals.shared_reads, shared_reads_);
    add_counts(totals.diversions, diversions_);
    query_times_.add_to(totals.query_times);
    totals.query_us += query_us_.load(std::memory_order_relaxed);
  }

private:
  using Count = std::atomic<std::uint64_t>;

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

} // namespace weir::shmem
