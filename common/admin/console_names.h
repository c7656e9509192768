// The names of the console's own database.
#pragma once

#include <string_view>

namespace weir::admin {

inline bool is_console(std::string_view database) {
  return database == "pgweir" || database == "pgbouncer";
}

} // namespace weir::admin
