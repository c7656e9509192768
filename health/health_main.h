// Entry of the health process: watches every node, finds out roles, publishes observations.
#pragma once

#include <memory>

#include "common/process/role.h"
#include "common/process/role_context.h"

namespace weir::health {

std::unique_ptr<process::Role> make_health(process::RoleContext& context);
int health_main(process::RoleContext& context);

} // namespace weir::health
