// Which of the parameters that need a restart an upgrade may change. Pure, except for reading
// pgpool_node_id.
#pragma once

#include "common/base/result.h"
#include "common/config/config.h"
#include "upgrade/generation.h"

namespace weir::upgrade {

// The names and values of those parameters, including secrets, and the watchdog's members.
Pairs startup_values(const config::Config& config);
// An error names each value that differs from `running` and that only a restart can change.
Status check_startup_values(const Pairs& running, const config::Config& next);
// For the old program after a failed upgrade. Its files may have values that wait for a restart.
void restore_startup_values(const Pairs& running, config::Config& config);

} // namespace weir::upgrade
