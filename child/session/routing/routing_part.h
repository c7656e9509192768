// Routing: which nodes may run a batch, and which of them does.
#pragma once

#include "child/protocol/statement_identity.h"
#include "child/session/routing/limit_guard.h"
#include "child/session/routing/load_meter.h"
#include "child/session/routing/replay_check.h"
#include "child/session/routing/router.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

class RoutingPart {
public:
  RoutingPart(SessionCore& core, const TrackingPart& tracking, const ClientStatements& statements)
      : causal(core, tracking.writes), balancer(core, causal),
        replay_check(core.client, causal, core.attempt, balancer.placer()),
        load(core.client, core.attempt), router(core, tracking.listen, tracking.effects,
                                                tracking.writes, causal, statements, balancer),
        limits(core), core_(core) {}

  // A batch is about to be routed.
  void on_batch() {
    if (!core_.exchange.idle()) return;
    on_answered(); // an exchange without a Sync is not finished yet
    if (causal.mode() == config::CausalMode::Strict) core_.attempt.note_arrival();
  }
  void on_admitted(const Router::Choice& choice) {
    core_.attempt.use(choice.node,
                      core_.attempt.target().aside && choice.node != core_.transaction.node());
    if (choice.drawn >= 0) balancer.placer().on_placed(choice.drawn, choice.node);
    load.start();
  }
  // Call once for each request for a connection.
  PoolStatement pool_statement() {
    if (!core_.client.shares_connections()) return {};
    const FactsPtr& facts = main_facts(core_.reader.batch());
    const bool may_move = core_.connections.empty() && core_.client.has_other_nodes();
    return {digest_of(facts).fingerprint, does_work(facts),
            may_move && core_.attempt.may_route_again()};
  }
  void on_sent(const Backend& backend, Monotonic sent_at) {
    if (core_.attempt.take_replay_wait())
      core_.client.traffic.waited_for_replay(monotonic_microseconds(sent_at) -
                                             core_.attempt.arrived_at_us());
    if (core_.attempt.reads_tables()) causal.on_read_sent(backend);
  }
  void on_answered() { causal.on_answered(balancer.kept_node()); }

  CausalReads causal;
  ReadBalancer balancer;
  ReplayCheck replay_check;
  LoadMeter load;
  Router router;
  LimitGuard limits;

private:
  SessionCore& core_;
};

} // namespace weir::child
