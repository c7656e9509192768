// Decides what follows a refused read, a lost connection or a batch that gets no server, and
// answers the client accordingly (rules 8 and 68). Nothing that may write ever runs twice.
#pragma once

#include "child/protocol/lost_exchange.h"
#include "child/session/core/session_core.h"
#include "child/session/recovery/commit_resolver.h"
#include "child/session/recovery/crash_guard.h"
#include "child/session/recovery/termination_check.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class Recovery {
public:
  // What the session has to do.
  enum class Action : std::uint8_t {
    Continue,
    CheckLogin,      // continue if the primary still accepts the client's password
    Retry,           // send the retained batch again
    Answered,        // the client has its replies
    Completed,       // the same, but with success, so its Parse and Close count
    FailTransaction, // a read aside has failed; the transaction on the primary must fail too
    DropTransaction, // close the transaction's connection
    ResolveCommit,
    AwaitPrimary,
    Refuse,     // with the error
    Disconnect, // with the error
    Close,      // the client already has the server's FATAL
  };
  struct Verdict {
    Action action = Action::Continue;
    Error error{};
  };

  Recovery(SessionCore& core, SideEffectTracker& effects, CommitResolver& commit,
           CrashGuard& crashes)
      : core_(core), client_(core.client), effects_(effects), commit_(commit), crashes_(crashes) {}

  // Whether a server's error is hidden and the batch sent again. `reprepare`: the error concerns
  // only a shared statement.
  Rerun on_error(const Backend& backend, std::string_view sqlstate, bool fatal,
                 bool reprepare) const;
  // Updates the attempt and the transaction for the retry that on_error() has chosen.
  void retry_after_error(int node);
  // Logs a read that a standby has canceled and that now loads the primary.
  void on_resent(const Backend& backend) const;
  // `active`: it is the connection of the latest exchange. The caller closes it afterwards.
  Verdict on_lost(const Backend& backend, bool active, const Error& error);
  Verdict on_acquire_failed(int node, const AcquireFailure& failure, Monotonic deadline);
  // Answers the current batch with the error. `on_server`: the transaction has failed there too.
  Verdict refuse(Error error, bool on_server);

  // Set after Action::Retry for a read that an administrator may have terminated. The batch must
  // not be sent again before the check has ruled that out.
  const TerminationCheck* termination() const { return termination_.get(); }
  void forget_termination() { termination_.reset(); }

  // If this connection to a standby were lost now, its request would run again without an error.
  bool can_repeat_request(const Backend& standby) const;
  // The session can continue without the connection, though its transaction may fail.
  bool survives(const Backend& backend) const {
    return !client_.is_home(backend) ||
           (effects_.pins().survives_reconnect() && !client_.identity.is_replication());
  }
  // What is in progress could commit without a further message from the client.
  bool may_commit(const Backend& backend) const;
  // It may be waiting for a synchronous standby.
  bool may_await_standby() const {
    return client_.has_synchronous_commits() && !core_.exchange.idle() &&
           may_commit(*core_.connections.active());
  }
  // A statement runs that is useless without its client.
  bool has_cancellable_work() const {
    if (const SetupQuery* query = core_.runner.foreground()) return query->takes_locks;
    return !core_.exchange.idle() && !client_.identity.is_replication() &&
           !may_commit(*core_.connections.active());
  }

private:
  void prepare_retry(int node, Rerun rerun);
  Verdict on_lost_idle(const Backend& backend, const Error& error);
  Verdict on_lost_exchange(const Backend& backend, const Error& error);
  bool is_standby_read(const Backend& backend) const;
  bool may_run_again() const;
  bool is_conflict(const Backend& standby) const;
  bool may_restart(const Backend& backend, const Error& error) const;
  Verdict restart(const Backend& backend, const Error& error);
  bool was_terminated_running(const Backend& backend) const;
  Verdict on_standby_failed(int node, const AcquireFailure& failure);
  void log_refusal(const Error& error) const;
  Verdict disconnect(const Backend& backend, const Error& error) const;
  bool complete_lost_read();
  Verdict answer_lost_read(const Backend& backend, const Error& error);
  Verdict answer_lost_exchanges(const Backend& backend, const Error& error);
  LostAnswer answer_for(const std::vector<LostExchange>& exchanges) const;
  bool defer_lost_begin(const LostExchange& lost);
  std::vector<LostExchange> outstanding() const;
  void add_possible_work(const FactsPtr& facts, LostExchange& lost) const;
  // Includes the transaction control that has completed in the current exchange.
  char effective_status() const {
    const bool ended = core_.exchange.failed() && core_.exchange.ended_transaction();
    if ((core_.transaction.idle() || ended) && core_.state.block().empty()) return 'I';
    return core_.state.block_has_failed() ? 'E' : 'T';
  }

  SessionCore& core_;
  const ClientContext& client_;
  SideEffectTracker& effects_;
  CommitResolver& commit_;
  CrashGuard& crashes_;
  std::shared_ptr<const TerminationCheck> termination_;
};

} // namespace weir::child
