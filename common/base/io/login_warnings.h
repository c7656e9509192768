// The warnings that a server sends during a login, such as that a password expires soon. A pooled
// login belongs to no client, so they go to the log.
#pragma once

#include <string_view>

namespace weir {

// Each process logs a role's message once.
void log_login_warning(std::string_view role, std::string_view message, std::string_view detail);

} // namespace weir
