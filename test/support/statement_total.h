// Sums of the columns of SHOW STATEMENTS.
#pragma once

#include <algorithm>
#include <string>

#include "test/support/pgweir.h"

namespace weir::test {

// The user postgres must be in admin_users.
inline long statement_total(const Pgweir& weir, const std::string& column) {
  const Answer answer = Connection(weir.conninfo("postgres", "pgweir")).exec("SHOW STATEMENTS");
  const auto index = std::ranges::find(answer.columns, column) - answer.columns.begin();
  long sum = 0;
  for (const Row& row : answer.rows)
    sum += std::stol(row.at(static_cast<std::size_t>(index)).value_or(""));
  return sum;
}

} // namespace weir::test
