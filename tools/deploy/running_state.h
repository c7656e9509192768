// What the proxy of a configuration knows about its cluster, for commands that must refuse a
// mistake.
#pragma once

#include <string>
#include <vector>

#include "common/config/config.h"

namespace weir::setup {

// The rows of a SHOW command, split at commas. Empty if pgweir does not answer.
std::vector<std::vector<std::string>> console_rows(const config::Config& config,
                                                   const std::string& command);
// The text of the status file. Empty if there is none.
std::string stored_status(const config::Config& config);

} // namespace weir::setup
