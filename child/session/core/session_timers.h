// The times that a session's limits are measured from. time_limits.h judges them.
#pragma once

#include "child/protocol/exchange.h"
#include "child/session/core/client_context.h"
#include "child/state/time_limits.h"
#include "child/state/transaction.h"

namespace weir::child {

class SessionTimers {
public:
  SessionTimers(const ClientContext& client, const SessionState& state,
                const Transaction& transaction, const Exchange& exchange)
      : client_(client), state_(state), transaction_(transaction), exchange_(exchange) {}

  TimeLimits limits() const {
    TimeLimits limits = client_.login->limits;
    const auto idle = client_.config().client_idle_limit;
    if (idle != client_.services.runtime.config().client_idle_limit)
      limits.client_idle = std::chrono::seconds(idle);
    if (client_.identity.is_replication())
      limits.query = limits.transaction = limits.idle_transaction = {};
    else
      limits.server = server_timeouts(state_, client_.login->timeouts);
    if (client_.route().ignores_idle_session) limits.server.idle_session = {};
    return limits;
  }
  // Call when the limits may have changed.
  void schedule() const {
    client_.services.host.set_deadline(earliest_end(limits(), client_.now()));
  }

  void on_activity(Monotonic now) { times_.active_at = now; }
  void on_query(Monotonic now) {
    if (times_.query_since) return;
    times_.query_since = now;
    if (!times_.transaction_since) times_.transaction_since = now;
  }
  // A request can end one transaction and begin the next, as COMMIT AND CHAIN does.
  void on_completed(const parser::Statement& statement) {
    using enum parser::StatementKind;
    if (is_one_of(statement.kind, Commit, Rollback)) times_.transaction_since = client_.now();
  }
  // In a pipeline, the next query starts now.
  void on_ready(Monotonic now) {
    times_.query_since = exchange_.idle() ? std::nullopt : std::optional(now);
    if (transaction_.idle()) times_.transaction_since = times_.query_since;
    if (exchange_.idle()) times_.active_at = now;
    times_.notified = false;
  }
  Monotonic active_at() const { return times_.active_at; }
  std::optional<Monotonic> query_since() const { return times_.query_since; }
  // Zero if no request is unanswered.
  Monotonic::duration query_age() const {
    return client_.now() - times_.query_since.value_or(client_.now());
  }
  Monotonic idle_until() const {
    return judge_time({.active_at = active_at()}, limits(), Monotonic{}).next;
  }

  // Returns TimeOver::NotifyWaiting once for each query.
  TimeVerdict check(TimeState::Phase phase, Monotonic now) {
    using enum TimeState::Phase;
    times_.phase = phase == Idle && times_.query_since ? Running : phase;
    times_.in_transaction = !transaction_.idle();
    times_.awaits_sync = phase == Running && exchange_.idle() && exchange_.replies().unsynced();
    const TimeVerdict verdict = judge_time(times_, limits(), now);
    times_.notified |= verdict.over == TimeOver::NotifyWaiting;
    return {verdict.over, std::min(verdict.next, earliest_end(limits(), now))};
  }

private:
  const ClientContext& client_;
  const SessionState& state_;
  const Transaction& transaction_;
  const Exchange& exchange_;
  TimeState times_;
};

} // namespace weir::child
