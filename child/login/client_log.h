// The log lines for the start and the end of a client connection, in the words of log_format.
#pragma once

#include "child/login/login_result.h"
#include "common/base/log.h"

namespace weir::child {

// It refers to `client`.
log::Context log_context_of(const ClientIdentity& client);

void log_login_attempt(const Runtime& runtime, const ClientIdentity& client, const TlsSession* tls);
void log_client_accepted(const Runtime& runtime, const log::Context& client);
// pgweir ends the connection with this error.
void log_client_error(const Runtime& runtime, const log::Context& client, const Error& error);
void log_client_closed(const Runtime& runtime, const log::Context& client, std::string_view reason,
                       std::int64_t seconds, bool logged_in);

} // namespace weir::child
