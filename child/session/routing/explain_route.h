// SHOW ROUTE: adds the possible nodes and the facts to the router's decision.
#pragma once

#include <string_view>

#include "child/routing/show_route.h"
#include "child/session/routing/router.h"

namespace weir::child {

// The answer for `text` in place of the batch. Has no effect on the session.
RouteAnswer explain_route(SessionCore& core, const Router& router, const ReadBalancer& balancer,
                          const Batch& batch, std::string_view text);

} // namespace weir::child
