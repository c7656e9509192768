// PgBouncer's wording, which scripts match. Pure.
#pragma once

#include <string_view>

#include "common/base/error.h"

namespace weir::child {

// For error_compatibility = pgbouncer. The detail and the hint stay, and so does a server's error.
Error as_pgbouncer(Error error);

// For the log line "closing because".
std::string_view pgbouncer_close_reason(std::string_view reason);

} // namespace weir::child
