// What a start with PgBouncer's command line does before the sockets are opened.
#pragma once

#include "cli/options.h"
#include "common/base/result.h"

namespace weir::cli {

// To the parameter user, if it is set. Security files are read afterwards, as in a reload.
Status switch_user(const config::Config& config);

// Refuses to run as root, or in the background without a pid file.
Status prepare_as_pgbouncer(const config::Config& config, const Options& options);

} // namespace weir::cli
