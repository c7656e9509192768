// Keeps the passwords of role, subscription and user mapping commands out of the statement log.
#pragma once

#include <string_view>

namespace weir::child {

// The part of `sql` before its first password value: PASSWORD followed by a string constant, or
// password= in a connection string. All of `sql` if there is none, or if no CREATE or ALTER
// precedes it. It does not parse, so it also covers invalid and dynamic SQL.
std::string_view before_password(std::string_view sql);

} // namespace weir::child
