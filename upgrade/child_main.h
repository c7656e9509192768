// A child process: it serves clients, and after an upgrade may relay connections.
#pragma once

#include "common/process/role_context.h"

namespace weir::upgrade {

int child_main(process::RoleContext& context);

} // namespace weir::upgrade
