// log_client_messages and log_backend_messages. Only types and lengths are logged, because the
// bodies may hold passwords and data. `bytes` starts at a message, and may end inside one.
#pragma once

#include "child/session/core/client_context.h"
#include "common/base/bytes.h"

namespace weir::child {

void log_client_messages(const ClientContext& client, Bytes bytes);
void log_server_messages(const ClientContext& client, int node, Bytes bytes);

} // namespace weir::child
