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

// A user's statements on the primary, in one unit: their time or their number.
struct PrimaryWork {
  double all = 0;
  double reads = 0;    // that a parameter may move
  double settings = 0; // SET and set_config(), which move with their reads
  double begins = 0;
  double read_only_begins = 0; // of those, the ones that a parameter may move
  double ends = 0;             // COMMIT and ROLLBACK

  // The part that the primary saves if all of `reads` move. A transaction that may write keeps its
  // BEGIN and COMMIT there.
  double max_saving_ratio() const;
};

// The sums of one user's statements. Times are in microseconds.
struct UserGain {
  std::string database; // both are empty for the statements that were evicted
  std::string user;
  shmem::StatementTotals totals{};
  ReasonTimes primary_times{};
  PrimaryWork by_time{};
  PrimaryWork by_calls{};

  // Adds one statement, by its normalized text.
  void add(std::string_view text, const shmem::StatementTotals& more, const ReasonTimes& times);

  // These two include pgweir's own statements.
  std::uint64_t primary_time() const;
  std::uint64_t standby_time() const;
  std::uint64_t own_time() const;
  double standby_ratio() const;
  // The time on the primary that a parameter of pgweir may move to the standbys.
  std::uint64_t movable_time() const;
  // An upper bound for the primary's saving: reads after a write and WAL samples reduce it. It is
  // the larger of the estimates by time and by calls, because a write's time may be mostly waiting.
  double max_saving_ratio() const;
  // Among the reasons that are not inherent in a statement, as a write is. Empty if there is none.
  std::string_view main_reason() const;
};

Rowset show_gain(const std::vector<UserGain>& users);

} // namespace weir::admin
