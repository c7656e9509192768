// Settings under which a failure has an outcome that the operator may not expect. They are reported
// by --check-config and at the start.
#pragma once

#include <string>
#include <vector>

#include "common/config/config.h"
#include "common/security/settings.h"

namespace weir::cli {

// `config` must have the effective work_dir. Pure.
std::vector<std::string> failover_warnings(const config::Config& config);

// Why the health checks have no password that they could use, and what that costs; else empty. It
// is reported before everything else. Pure.
std::string check_password_warning(const config::Config& config,
                                   const security::Settings& security);

} // namespace weir::cli
