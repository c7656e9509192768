// The file pcp.conf. Pure.
//
//   line = user ":" 32 hexadecimal digits, the MD5 of the password | "#" anything | blank
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

// The hash in the user's first line, in lower case. Nothing if there is no such line, or if it has
// no valid hash.
std::optional<std::string> pcp_hash_of(std::string_view text, std::string_view user);

// "PATH:LINE: cause" for each line with which nobody can log in. They quote nothing of the line,
// which may hold a password.
std::vector<std::string> pcp_file_warnings(std::string_view text, std::string_view path);

} // namespace weir::auth
