// The statement statistics of all children, merged, and SHOW STATEMENTS.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/admin/route_reasons.h"
#include "common/admin/rowset.h"
#include "common/admin/user_gain.h"
#include "common/shmem/counters/statement_table.h"

namespace weir::shmem {
class Mapping;
}

namespace weir::admin {

// All strings are valid UTF-8. `text` and the obstacles' names come from clients' statements.
struct StatementSummary {
  std::string database;
  std::string user;
  std::string fingerprint; // 16 hexadecimal digits; empty in the row of all other statements
  std::string text;
  shmem::StatementTotals totals;
  ReasonText reason;        // the one with the most time on the primary; empty if there is none
  shmem::Obstacle obstacle; // behind `reason`
  shmem::Obstacle pin_cause;

  double milliseconds(shmem::StatementSum time) const {
    return static_cast<double>(totals[time]) / 1000;
  }
  // Of the calls that reached a server.
  double mean_milliseconds() const;
  double p99_milliseconds() const { return static_cast<double>(totals.percentile(0.99)) / 1000; }
  double standby_percent() const;
};

struct StatementReport {
  std::int64_t since = 0; // the start or the last reset, in seconds since the epoch
  // By total time, highest first. If statements were left out, one last row has their sums.
  std::vector<StatementSummary> statements;
  // Of all statements, by time on the primary, highest first.
  std::vector<UserGain> users{};
};

// At most `limit` statements. Takes up to about a millisecond for each full table.
StatementReport read_statement_report(shmem::Mapping& mapping, std::size_t limit);
// RESET STATEMENTS. Each child empties its table before it next writes to it.
void reset_statements(shmem::Mapping& mapping);

Rowset show_statements(const StatementReport& report);

} // namespace weir::admin
