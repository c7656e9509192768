// The grant that a proxy gives itself while there is no leader. It is only a target: SlotClaim uses
// no more of it than pg_stat_activity shows to be free. Pure.
#pragma once

#include <span>
#include <string>

#include "budget/grant_plan.h"

namespace weir::budget {

// Starts from `last`, the leader's last grant, and changes it on each of `nodes`:
// - It grows with the demand in `uses`, up to an equal part of the budget, and is at least 1.
// - It leaves one slot for each other proxy that has none.
// - A tenant gets its whole limit if this is the only proxy. Otherwise it keeps its part, or gets
//   one connection if no leader has given this proxy a part.
Grant fallback_grant(const config::Config& config, Grant last, const std::string& proxy,
                     std::span<const NodeState> nodes, std::span<const TenantUse> uses);

} // namespace weir::budget
