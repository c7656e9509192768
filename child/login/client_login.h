// From the first byte of a client to its first ReadyForQuery: TLS negotiation, CancelRequest,
// StartupMessage, authentication (Authenticator) and the server's parameters (LoginCompletion).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "child/login/authenticator.h"
#include "child/login/login_completion.h"
#include "child/login/login_result.h"
#include "child/login/login_services.h"
#include "child/login/proxy_preamble.h"
#include "child/runtime/client_connection.h"
#include "common/base/io/event.h"
#include "common/wire/startup.h"

namespace weir::child {

class ClientLogin final {
public:
  // Called once if the login succeeds. A failure closes the connection instead.
  using Done = std::function<void(LoginResult&)>;

  // `identity` has the address and port. The login fills in the rest.
  ClientLogin(const LoginServices& services, ClientConnection& session, ClientIdentity& identity,
              Done done);

  // Bytes of the client; returns how many were taken (0: more are needed, or the login waits for a
  // server).
  std::size_t take(Bytes bytes);
  // How much unconsumed input is worth buffering.
  std::size_t input_limit() const;
  // For the metrics. Call before abandon() when the session ends with this error.
  void count_refusal(const Error& error) const;
  // The session ends: nothing calls back any more.
  void abandon();

private:
  enum class Phase { Startup, Authentication, Server, Over };

  bool offers_tls() const;
  void answer_encryption_request(bool for_tls, bool more_input);
  std::size_t take_startup(Bytes bytes);
  std::size_t take_password(Bytes bytes);
  void on_startup(const wire::StartupMessage& startup);
  Status read_parameters(const wire::StartupMessage& startup);
  bool awaits_server() const;
  void limit_wait();
  void add_host_to_name();
  std::optional<Error> admission_error() const;
  void authenticated(Result<LoginResult> result);
  void leave_pending();
  void finish(LoginResult result);
  void fail(Error error);

  const LoginServices& services_;
  ClientConnection& session_;
  Done done_;
  CallbackGuard guard_;
  std::optional<PendingLogins::Ticket> pending_;
  Phase phase_ = Phase::Startup;
  ClientIdentity& identity_;
  std::optional<ProxyPreamble> preamble_; // only behind a load balancer
  SessionState::Parameters parameters_;   // startup parameters that are state
  std::optional<Authenticator> authenticator_;
  std::optional<LoginCompletion> completion_;
  Timer deadline_;
  Timer wait_limit_;
  int requests_ = 0; // SSLRequest and GSSENCRequest seen
};

} // namespace weir::child
