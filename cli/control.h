// `pgweir stop` and `pgweir reload`: a signal to the process that the pid file names.
#pragma once

#include "cli/options.h"
#include "common/config/config.h"

namespace weir::cli {

// The exit code.
int control(const config::Config& config, const Options& options);

} // namespace weir::cli
