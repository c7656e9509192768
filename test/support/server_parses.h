// How many statements pgweir has prepared on servers, for all clients since its start.
#pragma once

#include <algorithm>
#include <string>

#include "test/support/pgweir.h"

namespace weir::test {

inline long server_parses(const Pgweir& weir) {
  Connection console(weir.conninfo("postgres", "pgweir"));
  const Answer answer = console.exec("SHOW STATS");
  const auto column =
      std::find(answer.columns.begin(), answer.columns.end(), "total_server_parse_count") -
      answer.columns.begin();
  long sum = 0;
  for (const Row& row : answer.rows)
    sum += std::stol(row.at(static_cast<std::size_t>(column)).value_or("0"));
  return sum;
}

} // namespace weir::test
