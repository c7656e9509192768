// Reads a configuration file of any dialect, with the files that it includes.
#pragma once

#include "common/config/assigner.h"

namespace weir::config {

// Starts at `config.file`. Parameters go to `assigner`, and the lines of sections into `config`.
void read_config_files(const ReadFile& read, Config& config, Assigner& assigner,
                       LoadReport& report);

} // namespace weir::config
