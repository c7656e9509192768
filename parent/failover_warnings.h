// Settings under which a failure has an outcome that the operator may not expect. They are reported
// by --check-config and at the start.
#pragma once

#include <string>
#include <vector>

#include "common/config/config.h"

namespace weir::cli {

// `config` must have the effective work_dir. Pure.
std::vector<std::string> failover_warnings(const config::Config& config);

} // namespace weir::cli
