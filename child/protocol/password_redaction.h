// Keeps passwords out of the statement log.
#pragma once

#include <string>
#include <string_view>

namespace weir::child {

// `sql` with " [redacted]" in place of each password and the rest of its statement, or of its
// comment. Other statements of the query string stay. A password is the value of
//
//   - PASSWORD, or an option such as "password" or sslpassword, after CREATE or ALTER;
//   - password= in a string constant, such as a connection string;
//   - the user information of a URI.
//
// It does not parse, so it also covers invalid and dynamic SQL.
std::string redact_passwords(std::string_view sql);

} // namespace weir::child
