// The relay step: forwards a server's replies to the client, removes those to pgweir's own
// messages, and passes what they reveal to the other components.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/prepared/statement_mapper.h"
#include "child/session/prepared/type_check.h"
#include "child/session/recovery/commit_resolver.h"
#include "child/session/recovery/recovery.h"
#include "child/session/statistics/statement_meter.h"
#include "child/session/tracking/listen_state.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/session/tracking/write_tracker.h"

namespace weir::child {

class ReplyRelay {
public:
  enum class Event : std::uint8_t {
    NeedMore,
    Ready,          // an exchange has ended; call on_ready() unless it is discarded or aside
    RestoreStartup, // the same, but ReadyForQuery is withheld until the startup values are set
    Lost,           // the connection is unusable; see take_error() and loss_cause()
    Disconnect,     // the session must end; see take_error()
  };
  struct Result {
    Event event = Event::NeedMore;
    std::size_t taken = 0;
  };

  ReplyRelay(SessionCore& core, const StatementMapper& mapper, const Recovery& recovery,
             ListenState& listen, SideEffectTracker& effects, WriteTracker& writes,
             ClientStatements& statements, CommitResolver& commit, StatementMeter& meter,
             TypeCheck& types)
      : core_(core), client_(core.client), mapper_(mapper), recovery_(recovery), listen_(listen),
        effects_(effects), writes_(writes), statements_(statements), commit_(commit), meter_(meter),
        types_(types) {}

  // Bytes of the active connection, up to the next event. Consecutive messages leave in one write.
  Result feed(Backend& backend, Bytes bytes);
  // Bytes of another connection of the session.
  Result feed_idle(Backend& backend, Bytes bytes);
  Error take_error() { return std::move(*std::exchange(error_, nullptr)); }
  CloseCause loss_cause() const { return loss_cause_; }

  // Of the state that replies add to.
  std::size_t session_memory() const {
    return core_.state.memory() + statements_.memory() + listen_.memory();
  }

  // Applies the transaction status that ended the exchange.
  // True if settings may have changed.
  bool on_ready(Backend& backend);
  // The server reports only what differs from its last report, which was to another session.
  void on_prelude_done() { compare_parameters_ = true; }
  // The reply has bypassed feed(), and had no ParameterStatus.
  void on_bypassed() { compare_parameters_ = false; }
  // pgweir has signalled this client, so the call in the next exchange returns true, without the
  // server's warning about an unknown process.
  void confirm_signal(std::uint32_t login_id) {
    signalled_id_ = login_id;
    signal_exchange_ = core_.exchange.number();
  }
  // Sends the held replies. The batch can then not run again.
  void begin_reply() {
    core_.exchange.begin_reply();
    core_.output.release_held();
  }

private:
  class Run;
  std::optional<Event> next_message(Backend& backend, Run& run);
  std::optional<Event> on_reply(Backend& backend, char tag, Bytes message, Run& run);
  void on_description(Backend& backend, char tag, Bytes body);
  bool on_asynchronous(Backend& backend, char tag, Bytes message);
  void amend_signal_reply(char tag, Bytes message, Run& run);

  std::optional<Event> on_completed(Backend& backend, char tag, Bytes body);
  void note_error(Backend& backend, std::string_view code);
  std::optional<Event> on_error(Backend& backend, Bytes message, const Progress& progress,
                                Run& run);
  bool ends_session(const Backend& backend) const;
  Event on_ready_message(Backend& backend, char status, Run& run);
  std::optional<Event> check_memory();
  void report_canceled_commit(Backend& backend, Run& run);
  void forward(Bytes bytes);
  Event stop(Event event, Error error);
  Event lose(CloseCause cause, Error error);
  Event violation(const Backend& backend, std::string_view what);

  SessionCore& core_;
  const ClientContext& client_;
  const StatementMapper& mapper_;
  const Recovery& recovery_;
  ListenState& listen_;
  SideEffectTracker& effects_;
  WriteTracker& writes_;
  ClientStatements& statements_;
  CommitResolver& commit_;
  StatementMeter& meter_;
  TypeCheck& types_;
  std::unique_ptr<Error> error_;
  std::uint64_t signal_exchange_ = 0;
  std::uint32_t signalled_id_ = 0; // 0: none
  CloseCause loss_cause_ = CloseCause::ServerClosed;
  bool compare_parameters_ = false;
  bool state_changed_ = false; // in the current exchange
};

} // namespace weir::child
