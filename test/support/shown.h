// One cell of what a SHOW command tells of a node.
#pragma once

#include <algorithm>
#include <string>

#include "test/support/pgweir.h"

namespace weir::test {

inline std::string shown(const Pgweir& weir, int node, const std::string& column,
                         const std::string& command = "SHOW POOL_NODES") {
  Connection client(weir.conninfo());
  const Answer answer = client.exec(command);
  const auto at = std::find(answer.columns.begin(), answer.columns.end(), column);
  if (at == answer.columns.end() || answer.rows.size() <= static_cast<std::size_t>(node))
    return "no such cell: " + answer.text();
  return answer
      .rows[static_cast<std::size_t>(node)][static_cast<std::size_t>(at - answer.columns.begin())]
      .value_or("");
}

inline bool is_down(const Pgweir& weir, int node) {
  return shown(weir, node, "status") == "down";
}

} // namespace weir::test
