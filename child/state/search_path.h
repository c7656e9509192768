// search_path as text, and the schemas that it names.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::child {

// The schemas of a value that the server has accepted, by its rules: a name without quotes is
// folded to lower case, a long one is truncated, and "$user" stands for USER.
std::vector<std::string> split_path(std::string_view text, const std::string& user);

// The same for a client's value. Nothing if it is malformed or is not printable ASCII.
std::optional<std::vector<std::string>> path_of_literal(std::string_view literal,
                                                        const std::string& user);

} // namespace weir::child
