// Who may use PCP: the file pcp.conf, and the digest by which a client shows that it knows a
// password. Pure.
//
//   line = user ":" 32 hexadecimal digits, the MD5 of the password | "#" anything | blank
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::pcp {

// What TEXT has for USER, in lower case; of several lines the first. Nothing: no such user, or no
// hash behind it.
std::optional<std::string> stored_hash(std::string_view text, std::string_view user);

// 32 hexadecimal digits. Nothing where OpenSSL was set up to refuse MD5.
std::optional<std::string> password_hash(std::string_view password);
// What a client sends for SALT, which the server has chosen.
std::optional<std::string> login_digest(std::string_view password_hash, std::string_view user,
                                        std::string_view salt);

} // namespace weir::pcp
