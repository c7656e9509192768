// Local answers: the statements that need no server.
#pragma once

#include "child/session/local/local_executor.h"
#include "child/session/local/local_statements.h"
#include "child/session/local/local_transaction.h"

namespace weir::child {

struct LocalPart {
  LocalPart(SessionCore& core, TrackingPart& tracking, ClientStatements& prepared,
            RoutingPart& routing, const CacheAccess& cache, SessionSettings& overrides)
      : commands(core.client, core.transaction, routing.causal, routing.balancer, routing.router,
                 cache, prepared, overrides),
        transaction(core, routing.router, tracking.sync, tracking.effects, prepared),
        statements(core, tracking.effects, prepared) {}

  LocalExecutor commands;
  LocalTransaction transaction;
  LocalStatements statements;
};

} // namespace weir::child
