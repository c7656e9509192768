// The parts of a session, one for each subfolder, and the events that concern several of them.
#pragma once

#include "child/session/admission/admission_part.h"
#include "child/session/local/local_part.h"
#include "child/session/routing/standby_writes.h"

namespace weir::child {

// The estimated memory of a session's state.
struct StateSize {
  std::size_t bytes = 0;
  std::string_view largest_part; // empty if there is no state
};

class SessionParts {
public:
  SessionParts(ClientContext& client, Stream& stream, InputScheduler& scheduler,
               WaitingRead& waiting, ReadHost& host)
      : core(client, stream), tracking(core, [&scheduler] { scheduler.run_soon(); }),
        routing(core, tracking, prepared, waiting),
        pooling(core, client, tracking, routing, setup, statistics),
        reads(core, tracking, prepared, routing, setup, statistics, relay, host),
        local(core, tracking, prepared, routing, reads, client.overrides, scheduler),
        client_(client) {}

  // A batch is about to be routed.
  Step on_batch() {
    if (client_.standby_only != client_.wants_standby()) [[unlikely]] {
      const bool was_on_standby = client_.standby_only;
      pooling.change_route();
      if (was_on_standby && !client_.standby_only) end_read_only(core);
    }
    if (core.transaction.has_unread_locals()) [[unlikely]]
      return setup.capture_locals();
    if (core.transaction.is_unused()) [[unlikely]] {
      if (Step step = admission.hold_chained_transaction(); step != Step::Next) return step;
    }
    if (pooling.has_mixed_defaults() && core.transaction.idle()) [[unlikely]]
      pooling.replace_outdated();
    if (client_.login->refresh_is_due || core.parsing.predates_defaults()) [[unlikely]]
      follow_defaults();
    routing.on_batch();
    return recovery.on_batch();
  }
  // `backend` is the active connection.
  void on_send(Backend& backend, Batch& batch, const RoutePlan& plan) {
    if (core.exchange.at_sync_point())
      client_.traffic.asks(client_.now(), !core.transaction.idle(), core.attempt.resent());
    routing.on_sent(backend, client_.now());
    if (core.attempt.is_early()) {
      routing.early.before_send(backend);
      // The definitions of code were verified only at the position that pgweir knows.
      const auto runs_code = [](auto& text) { return text.effects.code_use != lb::CodeUse::None; };
      if (!(reads.active() ? reads.runs_code() : plan.any_text(runs_code)))
        setup.add_position_query(backend, batch);
    }
    relay.before_send(backend, batch, plan);
    reads.before_send(backend);
    relay.send(backend, batch, plan);
    if (!core.exchange.retains()) next_batch();
  }
  // The only end of an exchange. The transaction already has its new status.
  void on_finished(Outcome outcome) {
    const bool batch_ends = outcome == Outcome::Local || core.exchange.retains();
    const bool synced = outcome != Outcome::Local || core.reader.batch().ends_exchange();
    routing.on_answered(outcome);
    reads.on_finished(is_one_of(outcome, Outcome::Relayed, Outcome::Local));
    statistics.on_answered(outcome);
    core.on_answered(outcome);
    if (outcome != Outcome::Retry) {
      if (core.exchange.at_sync_point())
        client_.traffic.answered(client_.now(), core.transaction.idle());
      if (batch_ends) next_batch();
    }
    core.on_finished(outcome);
    prepared.on_finished(outcome);
    if (outcome == Outcome::Lost) on_lost();
    if (core.exchange.at_sync_point() && synced &&
        (core.transaction.idle() || outcome == Outcome::Lost)) {
      prepared.statements.on_transaction_end();
      local.commands.on_transaction_end();
    }
  }
  // The current batch will not run again.
  void next_batch() {
    core.next_batch();
    recovery.next_batch();
    reads.next_batch();
    setup.next_batch();
  }
  void on_config_changed();
  // Gives up all connections.
  void on_end();

  // Why the session cannot continue. `console` is the memory of its console, if it has one.
  std::optional<Error> fatal_error(std::size_t console = 0) const;
  StateSize state_size(std::size_t console) const;

  bool can_save() const {
    return core.can_save() && local.commands.idle() && tracking.can_save() &&
           prepared.statements.can_save();
  }
  // False if the state does not fit into a snapshot.
  bool save(SessionSnapshot& snapshot) const;
  void restore(SessionSnapshot& snapshot, Monotonic active_at);

  // Each part uses only those above it.
  SessionCore core;
  TrackingPart tracking;
  PreparedPart prepared{core, tracking};
  RoutingPart routing;
  SetupPart setup{core, tracking, prepared, routing};
  StatisticsPart statistics{core, tracking};
  AdmissionPart admission{core, prepared, routing, setup, statistics};
  PoolingPart pooling;
  RecoveryPart recovery{core, tracking, routing, statistics, pooling};
  RelayPart relay{core, tracking, prepared, routing, setup, statistics, pooling, recovery};
  ReadPath reads;
  LocalPart local;

private:
  void on_lost();
  void follow_defaults();

  ClientContext& client_;
};

} // namespace weir::child
