// route = standby cannot write, also on the primary with standby_fallback, and on a standby whose
// promotion pgweir has not seen yet. Such a session has default_transaction_read_only = on in its
// state, which is replayed and undone like a client's own setting.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

inline constexpr const char* kReadOnlyDefault = "default_transaction_read_only";

// Call for each batch of that route, before anything answers it. Sets the parameter again if the
// client has changed it, and rejects a batch that would get a read-write transaction all the same.
Step keep_read_only(SessionCore& core, const Batch& batch);
// The session has left that route. It is between transactions.
void end_read_only(SessionCore& core);

} // namespace weir::child
