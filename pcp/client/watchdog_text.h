// What PCP tells of the watchdog, a text in JSON, as pcp_watchdog_info prints it. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace weir::pcp {

Result<std::string> print_watchdog(std::string_view json, bool verbose);

} // namespace weir::pcp
