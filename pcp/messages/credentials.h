// The digest by which a PCP client shows that it knows a password. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::pcp {

// 32 hexadecimal digits. Nothing where OpenSSL was set up to refuse MD5.
std::optional<std::string> password_hash(std::string_view password);
// What a client sends for SALT, which the server has chosen.
std::optional<std::string> login_digest(std::string_view password_hash, std::string_view user,
                                        std::string_view salt);

} // namespace weir::pcp
