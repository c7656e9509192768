// The reply of /status.json. Scripts of earlier releases read it, so its fields and shapes stay as
// they are. New fields go into status_api.h. Pure.
#pragma once

#include "monitor/snapshot.h"

namespace weir::monitor {

std::string status_json(const Snapshot& now);

} // namespace weir::monitor
