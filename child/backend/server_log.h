// PgBouncer's log lines for pooled server connections. Only log_format = pgbouncer has them.
#pragma once

#include "child/backend/backend_login.h"

namespace weir::child {

void log_server_opened(const Runtime& runtime, const Backend& backend);
// Returns the reason for log_server_closed(), which may refer to `failure`.
std::string_view log_server_failure(const Runtime& runtime, const Backend& backend,
                                    const LoginFailure& failure);
void log_server_closed(const Runtime& runtime, const Backend& backend, std::string_view reason);

} // namespace weir::child
