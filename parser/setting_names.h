// Finds the parameters that a text names, where the text cannot be parsed: pieces of dynamic SQL,
// bound values, and code in other languages. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::parser {

// It could be the name of a custom parameter, such as app.tenant.
bool is_custom_setting_name(std::string_view text);
// The custom parameters that follow SET, SHOW, set_config or current_setting, at any depth of
// quoting. In lower case, and only ASCII.
std::vector<std::string> named_settings(std::string_view text);

} // namespace weir::parser
