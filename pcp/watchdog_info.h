// What pcp_watchdog_info is told: the pgweirs that act as one, in Pgpool-II's form and words. Pure.
#pragma once

#include <string>

#include "common/config/config.h"
#include "common/shmem/watchdog_board.h"

namespace weir::pcp {

// ID: of one pgweir; 0 is always this one, as in Pgpool-II; -1: all. Empty: there is none of that
// number.
std::string watchdog_json(const config::Config& config, const shmem::WatchdogWord& word, int id);

} // namespace weir::pcp
