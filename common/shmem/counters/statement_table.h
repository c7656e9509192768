// One child's statistics by database, user and statement. That child writes, and any process reads
// without a lock. The table outlives the child, and its successor continues it.
//
// A full table evicts a quarter of its rows and adds their counts to one row for all others. It
// always keeps the half with the most time. The rest competes as in lossy counting, so a new
// statement that runs often can gather enough time to enter that half.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/published.h"
#include "common/shmem/recent_runs.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// The object that keeps a statement on the primary or pins its session.
struct Obstacle {
  enum class Kind : std::uint8_t {
    Other,
    Writes,
    ForeignCode, // a function that cannot be analyzed because of its language
    DynamicSql,
    SetsParameter,
    FoldsSetting, // an IMMUTABLE function reads a setting; this is no reason for the primary
  };
  Kind kind = Kind::Other;
  std::uint8_t reason = 0; // the routing reason that it explains
  FixedText<144> object;   // such as "function f"; empty if there is none
  FixedText<144> via;      // another object that it uses, and that is the real cause
  std::uint64_t epoch = 0; // of the catalog
};

// Durations in four buckets for each power of two.
struct TimeBuckets {
  static constexpr std::size_t kCount = 112;
  static std::size_t index(std::uint64_t microseconds);
  static std::uint64_t upper_bound(std::size_t index);
};

enum class StatementSum : std::uint8_t {
  Calls,
  Time, // microseconds, as are the other times
  Rows,
  Bytes,
  StandbyCalls,
  Wait,
  PrimaryCalls,
  PrimaryTime,
  Errors,
  PipelinedCalls,
  CachedCalls,
  Pins,
  OwnPrimaryTime, // of the statements that pgweir has added
  OwnStandbyTime,
};
inline constexpr std::size_t kStatementSums =
    static_cast<std::size_t>(StatementSum::OwnStandbyTime) + 1;

struct ReasonTime {
  std::uint8_t reason = 0;
  std::uint64_t time = 0;
};

// A copy of a row's counts.
struct StatementTotals {
  std::array<std::uint64_t, kStatementSums> sums{};
  std::uint64_t max_time = 0;
  std::array<std::uint64_t, TimeBuckets::kCount> times{};

  std::uint64_t operator[](StatementSum sum) const { return sums[static_cast<std::size_t>(sum)]; }
  void add(const StatementTotals& other);
  // An estimate that is within 25 % of the true value, or 20 microseconds.
  std::uint64_t percentile(double fraction) const;
};

struct StatementCall {
  enum class Server : std::uint8_t { None, Primary, Standby, Cache };
  Server server = Server::None;
  std::uint8_t reason = 0; // for the primary
  bool failed = false;
  bool pipelined = false;
  std::uint64_t time = 0;
  std::uint64_t wait = 0;
  std::uint64_t rows = 0;
  std::uint64_t bytes = 0;
  std::uint64_t own_primary_time = 0;
  std::uint64_t own_standby_time = 0;
};

struct StatementName {
  std::string database;
  std::string user;
  std::string text;
  std::uint64_t fingerprint = 0;
};

class StatementRow {
public:
  static constexpr std::size_t kReasons = 4;

  // The owner only.
  void add(const StatementCall& call);
  void add_pin(std::uint8_t pin, const Obstacle& cause);
  // True if `reason` is the row's main one, and its obstacle is missing or older than `epoch`.
  bool needs_obstacle(std::uint8_t reason, std::uint64_t epoch) const;
  bool has_obstacle(std::uint8_t reason, std::uint64_t epoch) const;
  void set_obstacle(const Obstacle& obstacle);
  RecentRuns& recent_runs() { return recent_runs_; }

  // Any process. The row may get another statement meanwhile, so compare key() before and after.
  std::uint64_t key() const { return key_.load(std::memory_order_acquire); } // 0: unused
  std::uint64_t sum(StatementSum sum) const {
    return sums_[static_cast<std::size_t>(sum)].load(std::memory_order_relaxed);
  }
  StatementTotals totals() const;
  StatementName name() const;
  std::array<ReasonTime, kReasons> reasons() const; // those with the most time; the rest has none
  Obstacle obstacle() const;
  Obstacle pin_cause() const; // of the last pin; its `reason` is an admin::Pin

private:
  friend class StatementTable;
  static constexpr std::size_t kNameWords = 144;

  void begin(std::uint64_t key, std::uint64_t fingerprint, std::span<const std::string_view> name);
  void add(const StatementTotals& totals);
  void add(StatementSum sum, std::uint64_t amount);
  void add_to_bucket(std::size_t bucket, std::uint64_t calls);
  void add_reason(std::uint8_t reason, std::uint64_t time);
  std::uint64_t cost() const;

  Word key_;
  std::array<Word, kStatementSums> sums_;
  Word max_time_;
  RecentRuns recent_runs_;
  std::array<Word, kReasons> reasons_; // the time, and the reason in the lowest byte
  Word obstacle_stamp_;                // the same for the obstacle's epoch, plus one
  std::array<std::atomic<std::uint32_t>, TimeBuckets::kCount> times_;
  Word fingerprint_;
  std::array<Word, kNameWords> name_; // database, user and text, each ended by a zero
  Published<Obstacle> obstacle_;
  Published<Obstacle> pin_cause_;
};

class StatementTable {
public:
  static constexpr std::uint64_t kOthersKey = 1; // the row of the evicted statements

  static std::size_t bytes_for(std::size_t statements);
  // The rows to read; none if the table has not been used since the reset.
  static std::span<const StatementRow> rows(std::span<const std::byte> region,
                                            std::int64_t reset_at);

  // `region` is zeros, or an earlier child's table. It must have room for at least 4 statements.
  explicit StatementTable(std::span<std::byte> region);

  // Empties the table if it is older than that reset.
  void apply_reset(std::int64_t reset_at) {
    if (head_.reset_at.load(std::memory_order_relaxed) != reset_at) clear(reset_at);
  }
  // `key` is a hash of database, user and fingerprint, and is greater than kOthersKey.
  StatementRow* find(std::uint64_t key);
  // For a key that find() does not know. Allocates nothing. Other rows may be evicted.
  StatementRow& insert(std::uint64_t key, std::uint64_t fingerprint, std::string_view database,
                       std::string_view user, std::string_view text);

private:
  using RowIndex = std::uint16_t;
  struct alignas(64) Head {
    std::atomic<std::int64_t> reset_at;
    std::atomic<std::uint32_t> used; // later rows have not been touched
  };
  struct Candidate {
    std::uint64_t cost = 0;
    RowIndex row = 0;
  };

  void clear(std::int64_t reset_at);
  void evict();
  void rebuild_index();
  RowIndex& index_entry(std::uint64_t key);

  Head& head_;
  std::span<StatementRow> rows_; // the first is for the evicted statements
  std::vector<RowIndex> index_;  // open addressing; 0: empty
  std::vector<RowIndex> free_;   // the lowest is last
  // The time that a row's statement may have lost by earlier evictions.
  std::vector<std::uint64_t> credits_;
  std::uint64_t next_credit_ = 0;
  std::vector<Candidate> candidates_;
};

} // namespace weir::shmem
