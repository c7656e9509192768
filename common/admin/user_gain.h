// SHOW GAIN: what read/write splitting gives each database and user, and what it costs them. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/admin/rowset.h"
#include "common/shmem/counters/statement_table.h"

namespace weir::admin {

using ReasonTimes = std::map<std::uint8_t, std::uint64_t>; // on the primary, by routing reason

// The sums of one user's statements. Times are in microseconds.
struct UserGain {
  std::string database; // both are empty for the statements that were evicted
  std::string user;
  shmem::StatementTotals totals{};
  ReasonTimes primary_times{};
  // Its BEGIN, COMMIT and ROLLBACK statements on the primary.
  struct Transactions {
    std::uint64_t calls = 0; // of BEGIN
    std::uint64_t read_only_calls = 0;
    std::uint64_t begin_time = 0;
    std::uint64_t anchor_time = 0; // the part of movable_time() that is a BEGIN which may write
    std::uint64_t end_time = 0;
  };
  Transactions transactions{};

  // Adds one statement, by its normalized text.
  void add(std::string_view text, const shmem::StatementTotals& more, const ReasonTimes& times);

  // These two include pgweir's own statements.
  std::uint64_t primary_time() const;
  std::uint64_t standby_time() const;
  std::uint64_t own_time() const;
  double standby_ratio() const;
  // The time on the primary that a parameter of pgweir may move to the standbys.
  std::uint64_t movable_time() const;
  // The part of the primary's work that it saves if all movable reads move. A transaction that may
  // write keeps its BEGIN and COMMIT there. COMMIT counts as at most the time of BEGIN, because it
  // mostly waits. This is an upper bound: reads after a write and WAL samples reduce the saving.
  double max_saving_ratio() const;
  // Among the reasons that are not inherent in a statement, as a write is. Empty if there is none.
  std::string_view main_reason() const;
};

Rowset show_gain(const std::vector<UserGain>& users);

} // namespace weir::admin
