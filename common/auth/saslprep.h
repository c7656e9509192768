// A password in the form that SCRAM computes with (RFC 4013 over libidn).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace weir::auth {

// Normalization takes quadratic time, and runs on the event loop before a client has logged in.
// A longer password is used as it is.
inline constexpr std::size_t kMaxSaslprepInput = 1024;

// PASSWORD by the rules for stored strings; as it is where those do not admit it (not UTF-8, a
// forbidden or unassigned character, nothing left), as PostgreSQL does. PASSWORD has no NUL.
std::string saslprep(std::string_view password);

} // namespace weir::auth
