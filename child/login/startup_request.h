// Interprets the parameters of a StartupMessage as PostgreSQL does. Pure.
#pragma once

#include "child/backend/backend.h"
#include "child/state/session_state.h"
#include "common/auth/password_file.h"
#include "common/wire/startup.h"

namespace weir::child {

struct StartupRequest {
  BackendKey key;
  std::string application_name; // printable ASCII; in `settings` it is still as the client sent it
  // The parameters that are session state. A replication connection has all of its own in `key`.
  SessionState::Parameters settings;
};

// Errors are FATAL. Names are truncated to 63 bytes, except for a user that `passwords` lists.
Result<StartupRequest> read_startup_request(const wire::StartupMessage& startup,
                                            const auth::PasswordFile& passwords = {});

// What a server with this server_version makes of `name`. It replaces each byte that is not
// printable ASCII: with \xNN since version 16, and with "?" before that.
std::string clean_application_name(std::string_view name, std::string_view server_version = {});

// Leaves out what ignore_startup_parameters names. The result refers to the same bytes.
wire::StartupMessage without_ignored(wire::StartupMessage startup, const config::Config& config,
                                     std::string& options_buffer);

} // namespace weir::child
