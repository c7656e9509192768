// The output of --show-config. Pure.
#pragma once

#include <string>

#include "common/config/config.h"

namespace weir::config {

// Every value with its source: the parameters, those of each node and watchdog member, and the
// section entries. Secrets are shown as *****.
std::string config_listing(const Config& config);

} // namespace weir::config
