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

// The sums of one user's statements. Times are in microseconds.
struct UserGain {
  std::string database; // both are empty for the statements that were evicted
  std::string user;
  shmem::StatementTotals totals{};
  std::map<std::uint8_t, std::uint64_t> primary_times{}; // by routing reason

  // These two include pgweir's own statements.
  std::uint64_t primary_time() const;
  std::uint64_t standby_time() const;
  std::uint64_t own_time() const;
  double standby_ratio() const;
  // The time on the primary that a parameter of pgweir may move to the standbys.
  std::uint64_t movable_time() const;
  // Among the reasons that are not inherent in a statement, as a write is. Empty if there is none.
  std::string_view main_reason() const;
};

Rowset show_gain(const std::vector<UserGain>& users);

} // namespace weir::admin
