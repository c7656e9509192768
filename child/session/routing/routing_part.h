// Routing: which nodes may run a batch, and which of them does.
#pragma once

#include "child/session/prepared/prepared_part.h"
#include "child/session/routing/early_read.h"
#include "child/session/routing/limit_guard.h"
#include "child/session/routing/replay_check.h"
#include "child/session/routing/replay_wait.h"
#include "child/session/routing/router.h"
#include "child/session/routing/routine_route.h"
#include "child/session/routing/standby_route.h"

namespace weir::child {

class RoutingPart {
public:
  RoutingPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared,
              WaitingRead& session)
      : causal(core, tracking.writes), balancer(core, causal), load(core.client, core.attempt),
        replay_wait(core, causal, load, session), early(core, causal, session),
        replay_check(core.client, causal, core.attempt, balancer.placer(), replay_wait),
        split(core, tracking.writes),
        router(core, tracking.listen, tracking.effects, tracking.writes, causal,
               prepared.statements, balancer, split),
        standby(core, tracking, balancer), limits(core), core_(core), client_(core.client),
        tracking_(tracking), routine_(core, tracking, prepared.statements, router) {}

  // A batch is about to be routed.
  void on_batch() {
    core_.attempt.set_early_read({}); // each pass decides again
    if (!core_.exchange.idle()) return;
    causal.on_answered(balancer.kept_node()); // an exchange without a Sync is not finished yet
    if (causal.mode() == config::CausalMode::Strict) core_.attempt.note_arrival();
  }
  // Fills the empty plan and sets the attempt's target.
  Step route(const Batch& batch, RoutePlan& plan);
  // The same for a batch that RoutineRoute recognizes. False for any other.
  bool route_routine(Batch& batch, RoutePlan& plan);
  void on_sent(const Backend& backend, Monotonic sent_at) {
    if (core_.attempt.take_replay_wait())
      client_.traffic.waited_for_replay(monotonic_microseconds(sent_at) -
                                        core_.attempt.arrived_at_us());
    if (core_.attempt.reads_tables()) causal.on_read_sent(backend);
  }
  // See EarlyRead.
  bool holds_reply(const Backend& backend) {
    return core_.attempt.is_early() && early.holds_reply(backend);
  }
  void on_answered(Outcome outcome);

  CausalReads causal;
  ReadBalancer balancer;
  LoadMeter load;
  ReplayWait replay_wait;
  EarlyRead early;
  ReplayCheck replay_check;
  SplitRules split;
  Router router;
  StandbyRoute standby;
  LimitGuard limits;

private:
  Step follow_ties(Router::TieVerdict& verdict);

  SessionCore& core_;
  const ClientContext& client_;
  TrackingPart& tracking_;
  RoutineRoute routine_;
};

} // namespace weir::child
