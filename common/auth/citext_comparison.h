// auth_query runs with only pg_catalog in its search path, so "name = $1" compares citext as text.
// A wider path would let the database's owner supply the operator.
#pragma once

#include <string>

namespace weir::auth {

// The query, with built-in functions that do what citext's operator does. Columns of other types
// compare as before. Empty unless the first use of $1 is a comparison with a column.
std::string with_citext_comparison(std::string sql);

} // namespace weir::auth
