// The process that serves http_port. It only reads shared memory, so no request can delay a query.
#pragma once

#include "common/process/role_context.h"

namespace weir::monitor {

int monitor_main(process::RoleContext& context);

} // namespace weir::monitor
