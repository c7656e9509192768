// Finds the parameters that a text names, where the text cannot be parsed: pieces of dynamic SQL,
// bound values, and code in other languages. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "parser/code_effects.h"

namespace weir::parser {

// It could be the name of a custom parameter, such as app.tenant.
bool is_custom_setting_name(std::string_view text);
// The custom parameters that follow SET, SHOW, set_config or current_setting, at any depth of
// quoting. In lower case, and only ASCII.
std::vector<std::string> named_settings(std::string_view text);
// The first arguments in all calls of `function`, if each is a constant name or a parameter such as
// $1. Otherwise empty.
std::vector<std::string> passed_names(std::string_view text, std::string_view function);
// What the SQL in the strings of this code visibly sets.
CodeEffects settings_in_strings(std::string_view code);
// The same for SQL or PL/pgSQL, whose own statements do not count.
CodeEffects settings_in_sql_strings(std::string_view code);

} // namespace weir::parser
