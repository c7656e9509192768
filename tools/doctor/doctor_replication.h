// Warnings of "pgweir doctor" about a node's share of the reads and its replication slots.
#pragma once

#include "common/config/config.h"
#include "tools/setup_connection.h"

namespace weir::cli {

// Warns if node `id` gets no reads as a standby, now or after a change of primary.
void check_weight(const config::Config& config, int id, bool standby);

// Warns about each inactive slot that retains inactive_slot_warning_size of WAL, or more.
void check_inactive_slots(const config::Config& config, int id, const SetupConnection& server,
                          bool standby);

} // namespace weir::cli
