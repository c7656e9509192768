// Entry of the budget process. It divides each node's connection budget among tenants, and with
// budget_coordination among proxies, and writes the plan into the ledger. Children enforce it
// there, so no query waits for this process while its pool is within the plan.
#pragma once

#include <memory>

#include "common/process/role.h"
#include "common/process/role_context.h"

namespace weir::budget {

std::unique_ptr<process::Role> make_budget(process::RoleContext& context);
int budget_main(process::RoleContext& context);

} // namespace weir::budget
