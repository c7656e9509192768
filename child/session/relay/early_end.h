// A transaction that has only read on a standby has nothing to commit, so its COMMIT or ROLLBACK
// cannot fail. The batch is sent as usual, but its reply is not awaited (rule 58). This makes up
// for the round trip of the anchor.
#pragma once

#include <string_view>

#include "child/session/core/session_core.h"

namespace weir::child {

// Call before the batch is sent. Its command tag if its whole reply is known, otherwise empty.
std::string_view known_end_tag(const SessionCore& core, const Backend& backend, const Batch& batch);
// Call after such a batch was sent. The connection's user gets the reply before this returns,
// unless pgweir has added a statement to the batch.
void answer_end_early(const SessionCore& core, Backend& backend, std::string_view tag);

} // namespace weir::child
