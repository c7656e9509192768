// Entry of the watchdog process (use_watchdog): its member of etcd, its part in what is agreed, and
// the virtual address.
#pragma once

#include "common/base/result.h"
#include "common/process/role_context.h"

namespace weir::watchdog {

int watchdog_main(process::RoleContext& context);

// The parent, before it forks: this pgweir's number, of the file pgpool_node_id beside the
// configuration.
Result<int> read_own_id(const config::Config& config);

// Two members with their own etcd, whose VIP the primary can arbitrate.
bool is_pair(const config::Config& config);

// CONFIG has a pgweir of that number.
bool is_listed(int id, const config::Config& config);

} // namespace weir::watchdog
