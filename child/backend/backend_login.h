// One attempt to open a server connection: connect, TLS, startup packet, authentication, until
// ReadyForQuery. A token is fetched first, and replaced once if the server rejects it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/backend/backend.h"
#include "child/backend/backend_services.h"
#include "child/backend/tls_negotiation.h"
#include "child/runtime/callback_guard.h"
#include "common/auth/backend_auth.h"
#include "common/base/io/event.h"
#include "common/security/login_token.h"

namespace weir::child {

struct LoginFailure {
  enum class Kind {
    Unreachable,  // no connection, or it ended before the server said anything
    NeedPassword, // the server asks for one (METHOD) and there is none that fits
    NoToken,      // server_password_command has produced no password
    Refused,      // the server's own error, other than:
    Saturated,    // 53300
    NotUsable,    // 57P03: starting up, shutting down
    Timeout,
  } kind = Kind::Unreachable;
  auth::AskedMethod method = auth::AskedMethod::Unknown;
  Error error;
  bool authenticated = false; // the server sent AuthenticationOk before the error

  // The server has refused these credentials. Other failures are temporary.
  bool is_refusal() const {
    return kind == Kind::Refused || kind == Kind::NeedPassword || kind == Kind::NoToken;
  }
  // The server does not accept this user or secret, so only a new login of the client can help.
  // A pooler in front of the server reports that as 08P01.
  bool rejects_credentials() const {
    if (kind == Kind::NeedPassword) return true;
    return kind == Kind::Refused && (!authenticated || error.sqlstate.starts_with("28"));
  }
  // The server asked for a password and rejected it. PAM, which RDS uses, reports 28000.
  bool is_wrong_password() const {
    const bool asked = method != auth::AskedMethod::Unknown && method != auth::AskedMethod::Trust;
    return asked && !authenticated && error.from_server && error.sqlstate.starts_with("28");
  }
  // The failure concerns every login to the server.
  bool is_outage() const { return !is_refusal() && kind != Kind::Saturated; }
};

class BackendLogin final : public BackendUser {
public:
  // FAILURE is null on success; then the backend is ready. Called once, never from inside the
  // constructor.
  using Done = std::function<void(const LoginFailure* failure)>;
  static constexpr Milliseconds kDefaultTimeout{10000}; // if connect_timeout is 0

  // Starts the connect to the node's address.
  BackendLogin(const BackendServices& services, Backend& backend,
               std::optional<auth::Secret> secret, Done done);
  auth::AskedMethod method() const { return auth_ ? auth_->asked() : auth::AskedMethod::Unknown; }

private:
  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  void on_backend_drained(Backend& backend) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  void fetch_token();
  void replace_token(LoginFailure refusal);
  void begin_connection();
  void await_address();
  void connect();
  Error connect_error(int code) const;
  void fail_later(Error error, LoginFailure::Kind kind = LoginFailure::Kind::Unreachable);
  void send_startup();
  bool take(char tag, Bytes body);
  void on_authentication(Bytes body);
  void on_error(Bytes body);
  void break_off(std::string_view what);
  void fail(LoginFailure failure) { finish(&failure); }
  void finish(const LoginFailure* failure);

  const BackendServices& services_;
  Backend& backend_;
  std::optional<auth::Secret> secret_;
  security::LoginToken token_;
  TlsNegotiation tls_;
  std::optional<auth::BackendAuth> auth_; // after the handshake, which gives the channel binding
  Done done_;                             // null once it has finished
  const config::RoutePtr route_ = backend_.route();
  Timer deadline_;
  Timer next_step_{services_.runtime.loop(), [this] { await_address(); }};
  CallbackGuard guard_;
};

} // namespace weir::child
