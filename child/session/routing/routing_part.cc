#include "child/session/routing/routing_part.h"

#include "child/session/tracking/plan_effects.h"
#include "common/base/sqlstate.h"

namespace weir::child {

bool RoutingPart::route_routine(Batch& batch, RoutePlan& plan) {
  if (!routine_.route(batch, plan)) return false;
  if (client_.has_other_nodes()) core_.attempt.set_read_key(LoadMeter::read_key(client_, batch));
  note_custom_settings(plan, false, core_.connections.custom_settings());
  return true;
}

Step RoutingPart::route(const Batch& batch, RoutePlan& plan) {
  core_.attempt.set_read_key(LoadMeter::read_key(client_, batch));
  Router::TieVerdict verdict = router.plan(batch, plan);
  const bool stands_alone =
      client_.shares_connections() && core_.transaction.idle() && batch.complete();
  note_custom_settings(plan, stands_alone, core_.connections.custom_settings());
  if (auto error = split.conflict(batch, plan))
    return core_.exchange.at_sync_point() ? Step::disconnect(std::move(*error))
                                          : core_.reach_sync_point();
  const bool has_verdict = verdict.catch_up.waits() || core_.transaction.ties().any();
  if (Step step = has_verdict ? follow_ties(verdict) : Step::Next; step != Step::Next) return step;
  if (auto error = causal.check_settings(plan);
      error && core_.transaction.status() != 'E' && !core_.exchange.replies().unsynced())
    return core_.exchange.idle() ? core_.reject(std::move(*error)) : core_.await_replies();
  return tracking_.check(batch, plan);
}

Step RoutingPart::follow_ties(Router::TieVerdict& verdict) {
  constexpr Milliseconds kLeastPatience{1000};
  constexpr Milliseconds kPatienceWithLag{10'000}; // the statement has no other node
  if (verdict.unties && core_.exchange.idle()) core_.transaction.untie();
  const bool fails_by_lag =
      verdict.error && verdict.error->sqlstate == sqlstate::kSerializationFailure;
  const Milliseconds patience = std::max(fails_by_lag ? kPatienceWithLag : kLeastPatience,
                                         Milliseconds(client_.config().causal_reads_timeout));
  const bool waits = verdict.catch_up.waits() ||
                     (verdict.waits && core_.attempt.node() < 0 && !core_.has_waited(patience));
  const bool interrupts = waits || verdict.error || core_.attempt.target().aside;
  // Inside a transaction a Sync has no effect.
  if (interrupts && !core_.exchange.at_sync_point()) return core_.reach_sync_point();
  if (waits) return replay_wait.await(verdict.catch_up);
  return verdict.error ? core_.reject(std::move(*verdict.error)) : Step::Next;
}

void RoutingPart::on_answered(Outcome outcome) {
  if (core_.exchange.idle() || outcome != Outcome::Relayed)
    causal.on_answered(balancer.kept_node());
  outcome == Outcome::Relayed && !core_.exchange.failed() ? load.on_answered() : load.stop();
  if (outcome != Outcome::Retry) limits.on_answered();
  if (early.take_cancel() && outcome == Outcome::Retry) core_.cancel.set_postponed(true);
}

} // namespace weir::child
