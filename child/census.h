// What this child has at hand, for the console: its clients, its server connections, and their sums
// by pool.
#pragma once

#include <cstdint>

#include "child/admin/census.h"
#include "child/login/login_services.h"

namespace weir::child {

class SessionTable;

// Adds what WANTED (bits of admin::Asked) names to INTO.
void take_census(const LoginServices& services, const SessionTable& table, std::uint32_t wanted,
                 admin::Census& into);

} // namespace weir::child
