// What a planned batch may do to the names and settings of its session. These functions keep no
// state; SideEffectTracker has what outlasts the batch.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/state/custom_setting_use.h"

namespace weir::child {

// The batch may run with another search path than the one for which it was resolved.
bool may_change_search_path(const SessionCore& core, const RoutePlan& plan);
// A table without a schema is temporary if the search path starts with pg_temp.
bool may_create_in_temp(const SessionCore& core);
// The batch may create a temporary relation with the name of a permanent one.
bool may_hide_relation(const SessionCore& core, const RoutePlan& plan);
// Call before a connection is acquired for the batch.
// `stands_alone`: the batch is a whole transaction, and the session has no connection to keep.
void note_custom_settings(const RoutePlan& plan, bool stands_alone, CustomSettingUse& use);

} // namespace weir::child
