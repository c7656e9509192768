// Entry of the watchdog process (use_watchdog): its member of etcd, its part in what is agreed, and
// the virtual address.
#pragma once

#include "common/process/role_context.h"

namespace weir::watchdog {

int watchdog_main(process::RoleContext& context);

} // namespace weir::watchdog
