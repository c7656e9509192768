// What every part of a session works on: its input and output, the current batch, its settings, its
// transaction and its connections. A component that changes none of them takes a const reference.
#pragma once

#include "child/protocol/batch_reader.h"
#include "child/protocol/prepared.h"
#include "child/session/core/half_close.h"
#include "child/session/core/parameter_reporter.h"
#include "child/session/core/parse_context.h"
#include "child/session/core/query_cancel.h"
#include "child/session/core/session_timers.h"
#include "child/session/core/step.h"
#include "child/state/server_timeouts.h"

namespace weir::child {

Error canceled_by_user();

struct SessionCore {
  SessionCore(const ClientContext& context, Stream& stream) : client(context), output(stream) {}
  ~SessionCore() = default;
  SessionCore(const SessionCore&) = delete;
  SessionCore& operator=(const SessionCore&) = delete;

  bool closing() const { return phase == ClientState::Closing; }
  bool waits() const { return phase >= ClientState::AwaitBackend; }
  bool between_transactions() const {
    return phase == ClientState::Idle && transaction.idle() && exchange.at_sync_point() &&
           !output.mid_message();
  }
  bool idle_for(Monotonic now, Milliseconds limit) const {
    return phase == ClientState::Idle && now - timers.active_at() >= limit;
  }
  bool server_is_full() const {
    return connections.active() != nullptr && connections.active()->pending() > kOutputHighMark;
  }
  // A statement, a transaction or a setup query needs the connection.
  bool is_in_use(const Backend& backend) const {
    return transaction.is_open_on(backend.node(), backend.serial) || connections.is_busy(backend) ||
           (&backend == connections.active() && !exchange.at_sync_point());
  }
  // See SplitState. Null if there is none, or it has been lost.
  Backend* anchor() const {
    return connections.find([this](Backend& one) { return transaction.is_anchor(one.serial); });
  }
  // The anchor, unless a drain or switchover has stopped waiting for it. The transaction may then
  // continue there only like a new one.
  const Backend* awaited_anchor() const;
  // The connection with the session's advisory locks, while a drain or switchover lets their
  // holders go on. Otherwise null.
  const Backend* lock_holder() const {
    const bool may_go_on = locked_since && client.servers->replicates() &&
                           client.services.cluster.admits_lock_holders();
    return may_go_on ? connections.primary() : nullptr;
  }
  // It has taken its lock only a moment ago, like a worker that takes turns with others. A
  // drain or switchover waits for it to unlock, because the restart would disconnect it.
  bool takes_turn() const {
    return locked_since && client.now() - *locked_since < shmem::kLongestLockTurn;
  }
  // Either of those connections. New work is admitted there, although the primary takes no other.
  // A holder needs a reason after its turn, or busy holders would keep each other admitted.
  const Backend* awaited_primary() const {
    const Backend* anchor = awaited_anchor();
    if (anchor != nullptr) return anchor;
    return takes_turn() || attempt.lock_is_wanted() ? lock_holder() : nullptr;
  }
  // NodeView::primary. A drain or another member's switchover withdraws that, but still waits for
  // the transactions there.
  int primary_node() const {
    if (client.nodes().primary >= 0 || client.standby_only) return client.nodes().primary;
    if (transaction.on_primary()) return transaction.node();
    return awaited_primary() != nullptr ? awaited_primary()->node() : -1;
  }
  ServerTimeouts server_timeouts() const {
    return child::server_timeouts(state, client.login->timeouts);
  }
  // These two are of the current batch.
  bool has_waited(Milliseconds limit) const { return timers.query_age() >= limit; }
  Monotonic wait_deadline() {
    return attempt.deadline(client.now(), client.login->limits.query_wait);
  }

  // Where a write would now be refused, a batch that waits for its anchor reads without one.
  // False for any other batch.
  bool read_without_anchor();

  Step await_replies();
  // Ends an exchange that has all its replies but no Sync from the client.
  Step add_sync();
  Step reach_sync_point() { return exchange.idle() ? add_sync() : await_replies(); }
  // Like Step::refuse(), for an error in the statement itself: an open transaction fails on its
  // server too.
  Step reject(Error error) const;
  // The same once all replies have arrived. In the middle of a request, it disconnects the client.
  Step reject_after_replies(Error error);

  void restrict_messages() {
    reader.restrict(client.config().max_packet_size, client.config().disable_pqexec);
  }
  // Appends the reported parameters to `out`.
  void on_login(LoginResult& login, std::string& out);
  // Call on_answered(), next_batch() if the batch has ended, and then on_finished().
  void on_answered(Outcome outcome);
  void next_batch();
  void on_finished(Outcome outcome);
  // The error, if a time limit has passed, and when to call it again.
  std::pair<std::optional<Error>, Monotonic> check_timers(Monotonic now);
  bool can_save() const { return connections.empty() && reader.idle() && !cancel.in_progress(); }
  bool save(SessionSnapshot& snapshot) const;
  void restore(SessionSnapshot& snapshot);

  const ClientContext& client;
  ClientState phase = ClientState::Startup; // only RequestLoop changes it
  // Since when it may hold session-level advisory locks. Only SideEffectTracker changes it.
  std::optional<Monotonic> locked_since;
  HalfClose half_close;
  BatchReader reader;
  ClientWriter output;
  Attempt attempt;
  Exchange exchange;
  SessionState state;
  StatementNames names;
  Transaction transaction{state};
  SessionTimers timers{client, state, transaction, exchange};
  ParameterReporter parameters{client, output};
  ParseContext parsing{client, state};
  SetupRunner runner{client};
  ConnectionSet connections{client, runner};
  QueryCancel cancel{client, exchange, connections};
};

} // namespace weir::child
