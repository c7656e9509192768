// PgBouncer's command line, and what a start with it does before the sockets are opened.
#pragma once

#include "cli/options.h"
#include "common/base/result.h"

namespace weir::cli {

// By --dialect, else by the program's name, else by a file that is given without an option.
bool is_pgbouncer_command(std::string_view program, const std::vector<std::string>& arguments);

ParsedOptions parse_pgbouncer_options(const std::vector<std::string>& arguments);

// To the parameter user, if it is set. Security files are read afterwards, as in a reload.
Status switch_user(const config::Config& config);

// Refuses to run as root, or in the background without a pid file.
Status prepare_as_pgbouncer(const config::Config& config, const Options& options);

} // namespace weir::cli
