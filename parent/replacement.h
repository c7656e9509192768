// The option -R: a new instance takes the port, the socket files and the pid file of the running
// one, which serves its clients until they leave.
#pragma once

#include <sys/types.h>

#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::parent {

// The running instance; 0 if there is none. Changes nothing. Fails if that instance would drop its
// clients, or if this one could not open its sockets afterwards.
Result<pid_t> find_replaceable(const config::Config& config);

// Tells `old` to stop listening, and waits for that. There is no way back, so call it after
// everything else that can fail.
Status replace_instance(pid_t old, const config::Config& config);

// Whether SIGTERM makes a PgBouncer wait for its clients. `version` starts with "1.23.1" or
// similar.
bool waits_for_clients(std::string_view version);

} // namespace weir::parent
