// Recognizes a routine statement (see Action) in a transaction that is open on the primary. It can
// run nowhere else, and its connection needs nothing first, so it skips routing and set-up.
// Debug builds take those steps too, and assert that they agree.
#pragma once

#include "child/session/routing/router.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

class RoutineRoute {
public:
  RoutineRoute(SessionCore& core, const TrackingPart& tracking, const ClientStatements& statements,
               const Router& router)
      : core_(core), client_(core.client), tracking_(tracking), statements_(statements),
        router_(router) {}

  // If true, it has filled the empty plan and set the attempt's target.
  bool route(Batch& batch, RoutePlan& plan);

private:
  bool is_transaction_usual() const;
  bool is_session_usual() const;

  SessionCore& core_;
  const ClientContext& client_;
  const TrackingPart& tracking_;
  const ClientStatements& statements_;
  const Router& router_;
};

} // namespace weir::child
