// The pgweirs that act as one, in Pgpool-II's words: for SHOW POOL_WATCHDOG and pcp_watchdog_info.
// Pure: values in, rows out.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/admin/rowset.h"
#include "common/config/config.h"
#include "common/shmem/watchdog_board.h"

namespace weir::admin {

struct PgweirState {
  int number; // as Pgpool-II counts them
  std::string_view name;
};

// Of the pgweir ID, as the one knows it that has written WORD.
PgweirState pgweir_state(const shmem::WatchdogWord& word, int id);
// Of shmem::PgweirView.
std::string_view membership_text(std::uint8_t revoked);

// One row for each that is configured; none without use_watchdog.
Rowset show_watchdog(const config::Config& config, const shmem::WatchdogWord& word);

} // namespace weir::admin
