// Counts and logs the statements that are sent to a server.
#pragma once

#include "child/protocol/batch.h"
#include "child/routing/attempt.h"
#include "child/session/core/client_context.h"
#include "child/session/core/client_writer.h"

namespace weir::child {

// Why the batch runs on `node`.
lb::Reason actual_reason(const ClientContext& client, const Attempt& attempt, int node);
// Counts them, and applies log_statement, log_per_node_statement and notice_per_node_statement.
void report_statements(const ClientContext& client, const Batch& batch, const Attempt& attempt,
                       const Backend& backend, ClientWriter& output);
// log_statement and log_per_node_statement, for a read that the query cache has answered.
void log_cached_read(const ClientContext& client, const Batch& batch);

} // namespace weir::child
