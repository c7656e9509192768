// Admission: gives a routed batch its node, or holds the batch until a node may take it.
#pragma once

#include "child/session/setup/setup_part.h"
#include "child/session/statistics/statistics_part.h"

namespace weir::child {

class AdmissionPart {
public:
  AdmissionPart(SessionCore& core, PreparedPart& prepared, RoutingPart& routing, SetupPart& setup,
                StatisticsPart& statistics)
      : core_(core), client_(core.client), prepared_(prepared), routing_(routing), setup_(setup),
        meter_(statistics.meter) {}

  // After Next, the attempt has its node.
  Step admit(const Batch& batch, const RoutePlan& plan);
  Step await_primary();
  // A client that chains its transactions is never between two. During a drain or switchover, this
  // takes its unused one off the primary, so that it waits like a new one.
  Step hold_chained_transaction();
  // If these two return true, a queued batch should leave its pool's queue and be served again.
  bool on_limits_changed(bool is_queued);
  bool review_lag_fallback();

private:
  Step apply_limits(const Batch& batch);
  Step admit_pipelined(const Batch& batch, const RoutePlan& plan);
  Step admit_lagging(const Router::Choice& choice, const RoutePlan& plan);
  Step admit_on_standby(const Batch& batch, const RoutePlan& plan);
  Step open_anchor(const Batch& batch, const RoutePlan& plan, int drawn);
  Step await_admission(const RoutePlan& plan);
  Step look_for_lock_waiters();
  Step await_standby(const Router::Choice& choice);
  Step await_standby_after_crash();
  void on_admitted(const Router::Choice& choice);

  SessionCore& core_;
  const ClientContext& client_;
  const PreparedPart& prepared_;
  RoutingPart& routing_;
  SetupPart& setup_;
  const StatementMeter& meter_;
  Monotonic next_look_{}; // for sessions that wait for this one's advisory locks
};

} // namespace weir::child
