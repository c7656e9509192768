// Counts and logs the statements that are sent to a server.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

// Why the batch runs on `node`.
lb::Reason actual_reason(const ClientContext& client, const Attempt& attempt, int node);
// Counts them, and applies log_statement, log_per_node_statement and notice_per_node_statement.
void report_statements(SessionCore& core, const Batch& batch, const Backend& backend);
// log_statement and log_per_node_statement, for a read that the query cache has answered.
void log_cached_read(const ClientContext& client, const Batch& batch);

} // namespace weir::child
