// Makes pg_cancel_backend() and pg_terminate_backend() work with another client's login ID.
//
// Before the batch is sent, this finds that client, has the server check the caller's permission,
// and signals the client. The batch then runs unchanged. The server knows no such process, and
// ReplyRelay turns its answer into true. If any step fails, the caller gets the server's false.
#pragma once

#include "child/protocol/signal_request.h"
#include "child/runtime/callback_guard.h"
#include "child/runtime/session_host.h"
#include "child/session/core/client_context.h"
#include "child/session/core/setup_runner.h"
#include "child/state/session_state.h"

namespace weir::child {

class ClientSignal {
public:
  enum class Stage : std::uint8_t {
    Locating,
    Unchecked, // the permission is not known yet
    Delivering,
    Delivered,
    ToSelf,  // allowed, and the session must cancel or end itself
    Denied,  // see denial()
    Ignored, // the server's answer stands
  };

  // Starts to look for the client. The waiting sessions are woken after each asynchronous step.
  ClientSignal(const ClientContext& client, SignalRequest request);

  Stage stage() const { return stage_; }
  bool waits() const { return stage_ == Stage::Locating || stage_ == Stage::Delivering; }
  const SignalRequest& request() const { return request_; }
  Error denial() const { return *denial_; }

  // These two require Unchecked. The connection must have the session's role.
  SetupQueryPtr check_on(Backend& backend);
  // While the session waits for the pool, which the target may be filling, a service connection
  // checks the permission. Does nothing unless that connection would have the session's role.
  void check_outside_pool(const SessionState& state);

private:
  void on_located(const std::optional<LocatedClient>& target);
  void on_checked(const decltype(InternalResult::rows)& rows);
  void enter(Stage stage);

  const ClientContext& client_;
  const SignalRequest request_;
  Stage stage_ = Stage::Locating;
  LocatedClient target_;
  std::optional<Error> denial_;
  bool checked_outside_pool_ = false;
  CallbackGuard guard_;
};

} // namespace weir::child
