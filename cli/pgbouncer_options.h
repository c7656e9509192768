// PgBouncer's command line.
#pragma once

#include "cli/options.h"

namespace weir::cli {

// By --dialect, else by the program's name, else by a file that is given without an option.
bool is_pgbouncer_command(std::string_view program, const std::vector<std::string>& arguments);

ParsedOptions parse_pgbouncer_options(const std::vector<std::string>& arguments);

} // namespace weir::cli
