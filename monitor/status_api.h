// The reply of /api/v1/status, which the status page shows. Pure.
// doc/reference/metrics.md lists the fields. None may be renamed, removed or retyped.
#pragma once

#include <boost/json/object.hpp>

#include "monitor/snapshot.h"

namespace weir::monitor {

// `statements` is the result of statements_api().
std::string status_api(const Snapshot& now, boost::json::object statements);

} // namespace weir::monitor
