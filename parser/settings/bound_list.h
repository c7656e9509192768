// Reads the names and values of a bound list of settings. See setting_list.h.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "parser/facts.h"

namespace weir::parser {

// The calls that the server makes, in its order. Nothing unless all names and values are strings
// whose text does not depend on the server. The lists may be in text or binary format, and
// `values` is read only for two arrays.
std::optional<std::vector<SetConfigCall>>
read_bound_list(SetConfigCall::List list, std::string_view names, std::string_view values);

} // namespace weir::parser
