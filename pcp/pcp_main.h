// The process that serves operators: PCP.
#pragma once

#include "common/process/role_context.h"

namespace weir::pcp {

// After the fork, until the process is to end; the exit code.
int pcp_main(process::RoleContext& context);

} // namespace weir::pcp
