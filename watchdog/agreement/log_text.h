// The watchdog's decisions and states as the log shows them. Pure. The records in etcd use the
// enumerators' names instead, so these texts can change between releases.
#pragma once

#include <string>
#include <string_view>

#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/leadership.h"
#include "watchdog/agreement/records.h"

namespace weir::watchdog {

std::string decision_text(const Decision& decision);
std::string_view member_state_text(shmem::WatchdogState state);

// A clause about "this member". `unfit`: why it cannot serve clients.
std::string_view resignation_text(Resignation resignation, std::string_view unfit);

} // namespace weir::watchdog
