// Why clients of a pgweir that lends connections by the transaction keep theirs, for messages of
// failed tests.
#pragma once

#include <algorithm>
#include <string>

#include "test/support/connection.h"
#include "test/support/pgweir.h"

namespace weir::test {

// WEIR has 'postgres' among its admin_users.
inline std::string held_for(const Pgweir& weir) {
  Connection console(weir.conninfo("postgres", "pgweir"));
  const Answer clients = console.exec("SHOW CLIENTS");
  const auto column = static_cast<std::size_t>(
      std::find(clients.columns.begin(), clients.columns.end(), "held_for") -
      clients.columns.begin());
  std::string all;
  for (const Row& row : clients.rows) {
    if (column < row.size() && !row[column].value_or("").empty())
      all += (all.empty() ? "" : ", ") + *row[column];
  }
  return all.empty() ? clients.ok() ? "nothing" : clients.message : all;
}

} // namespace weir::test
