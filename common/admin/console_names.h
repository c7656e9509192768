// The names of the console's own database.
#pragma once

#include <algorithm>
#include <string_view>

namespace weir::admin {

inline constexpr std::string_view kConsoleNames[] = {"pgweir", "pgbouncer"};

inline bool is_console(std::string_view database) {
  return std::ranges::count(kConsoleNames, database) > 0;
}

} // namespace weir::admin
