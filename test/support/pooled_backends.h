#pragma once

#include <string>

namespace weir::test {

// A condition for pg_stat_activity that leaves out pgweir's service connections. A starting backend
// appears a moment before its application_name does, and has no state until later.
inline const std::string kIsNoService =
    "application_name <> 'pgweir service' AND state IS NOT NULL";

} // namespace weir::test
