// Recognizes the statements that make local settings from bound lists:
//   SELECT set_config(el->>0, el->>1, true) FROM json_array_elements($1::json) el
//   SELECT set_config(key, value, true) FROM json_each_text($1::json)
//   SELECT set_config(n, v, true) FROM unnest($1::text[], $2::text[]) t (n, v)
// A server cannot list its custom parameters, so the names must be read from the bound values.
#pragma once

#include <optional>

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

// The form and the parameters of the list, if `from` and the first two arguments of `call` have one
// of these forms.
std::optional<SetConfigCall> setting_list_call(const PgQuery__FuncCall& call,
                                               const PgQuery__Node& from);

} // namespace weir::parser
