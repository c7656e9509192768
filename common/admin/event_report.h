// The counts of shmem::ConnectionEvents as the console and the log show them.
#pragma once

#include <string>

#include "common/admin/rowset.h"
#include "common/shmem/counters/connection_events.h"

namespace weir::admin {

// SHOW EVENTS: one row for each event and cause, also if its count is 0.
Rowset show_events(const shmem::EventTotals& totals);

// The counts above 0, as in "opened=3 closed.shutdown=3 pinned.listen=1". Empty if there are none.
std::string summarize_events(const shmem::EventTotals& totals);

} // namespace weir::admin
