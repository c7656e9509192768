// Decides whether a load balancer should send clients to this pgweir. Pure.
#pragma once

#include <string>

#include "monitor/snapshot.h"

namespace weir::monitor {

// Why a new client could not log in or get a server connection; empty if it could.
std::string why_not_ready(const Snapshot& now);

} // namespace weir::monitor
