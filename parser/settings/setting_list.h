// Local settings from one bound value, as PostGraphile sends them:
//   SELECT set_config(el->>0, el->>1, true) FROM json_array_elements($1::json) el
#pragma once

#include <optional>
#include <vector>

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

// The number of that parameter, if `from` and the first two arguments of `call` have this form.
std::optional<int> setting_list_parameter(const PgQuery__FuncCall& call, const PgQuery__Node& from);

// The calls that the server makes for this value. Nothing unless all names and values are strings
// whose text does not depend on the server.
std::optional<std::vector<SetConfigCall>> read_setting_list(std::string_view json);

} // namespace weir::parser
