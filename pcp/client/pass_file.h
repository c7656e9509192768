// The file ~/.pcppass: which password is for whom. Pure.
//
//   line  = host ":" port ":" user ":" password | "#" anything
//   field = "*", which is anything, or text in which a backslash stands before ":" and "\"
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::pcp {

// Of the first line that fits. HOST: "localhost" by a Unix socket. Trailing blanks are kept,
// because only the server knows whether they belong to the password.
std::optional<std::string> password_in(std::string_view text, std::string_view host, int port,
                                       std::string_view user);

} // namespace weir::pcp
