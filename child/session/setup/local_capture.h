// Reads the parameters that code has set locally on a standby, and records the server's values like
// SET LOCAL (rule 52). The transaction can then move to the primary.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

// Requires Transaction::has_unread_locals(), and a connection between two exchanges.
SetupQueryPtr capture_locals(SessionCore& core);

} // namespace weir::child
