// Interprets the parameters of a StartupMessage as PostgreSQL does. Pure.
#pragma once

#include "child/backend/backend.h"
#include "child/state/session_state.h"
#include "common/wire/startup.h"

namespace weir::child {

struct StartupRequest {
  BackendKey key;
  std::string application_name;
  // The parameters that are session state. A replication connection has all of its own in `key`.
  SessionState::Parameters settings;
};

// Errors are FATAL.
Result<StartupRequest> read_startup_request(const wire::StartupMessage& startup);

// Leaves out what ignore_startup_parameters names. The result refers to the same bytes.
wire::StartupMessage without_ignored(wire::StartupMessage startup, const config::Config& config,
                                     std::string& options_buffer);

} // namespace weir::child
