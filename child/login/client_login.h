// From the first byte of a client to its first ReadyForQuery: TLS negotiation, CancelRequest,
// StartupMessage, authentication (Authenticator), what the server makes of the startup parameters.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "child/login/authenticator.h"
#include "child/login/login_result.h"
#include "child/login/login_services.h"
#include "child/login/proxy_preamble.h"
#include "child/pool/backend_cache.h"
#include "child/runtime/client_connection.h"
#include "child/state/login_defaults.h"
#include "child/state/login_info.h"
#include "common/base/event.h"
#include "common/wire/startup.h"

namespace weir::child {

class ClientLogin final : private BackendUser {
public:
  // Called once if the login succeeds. A failure closes the connection instead.
  using Done = std::function<void(LoginResult&)>;

  // `identity` has the address and port. The login fills in the rest.
  ClientLogin(const LoginServices& services, ClientConnection& session, ClientIdentity& identity,
              Done done);
  ~ClientLogin();

  // Bytes of the client; returns how many were taken (0: more are needed, or the login waits for a
  // server).
  std::size_t take(Bytes bytes);
  // How much unconsumed input is worth buffering.
  std::size_t input_limit() const;
  // The session ends: nothing calls back any more.
  void abandon();

private:
  enum class Phase { Startup, Authentication, Server, Over };

  bool offers_tls() const;
  void answer_encryption_request(bool for_tls, bool more_input);
  std::size_t take_startup(Bytes bytes);
  std::size_t take_password(Bytes bytes);
  void on_startup(const wire::StartupMessage& startup);
  bool read_parameters(const wire::StartupMessage& startup);
  bool awaits_server() const;
  void limit_wait();
  void add_host_to_name();
  void note_startup_set();
  bool admit();
  void authenticated(Result<Authenticated> result);
  void leave_pending();

  // The steps after the startup packet, each of which may have to wait.
  void proceed();
  bool got_a_used_one();
  void open_backend(bool fresh);
  void ask_defaults(DefaultsScope scope = DefaultsScope::All);
  void on_defaults(const std::vector<std::optional<std::string>>& row, std::uint64_t changes);
  void note_fingerprint(std::string fingerprint, std::uint64_t changes);
  void check_defaults();
  void defaults_have_changed(std::uint64_t changes);
  void check_startup_set();
  void startup_set_applied(const ParameterList& told);
  void clean_name();
  void welcome();
  void finish(LoginResult result);
  void give_backend_back();
  // (login_facts.cc)
  bool lacks_facts() const;
  void load_shared_facts();
  void poll_facts_after(Milliseconds delay);

  void fail(Error error);

  std::size_t on_backend_bytes(Backend&, Bytes bytes) override { return bytes.size(); }
  void on_backend_drained(Backend&) override {}
  void on_backend_lost(Backend& backend, const Error& error) override;

  const LoginServices& services_;
  ClientConnection& session_;
  Done done_;
  SessionState state_; // the startup parameters, while a server checks them
  CallbackGuard guard_;
  std::optional<PendingLogins::Ticket> pending_;
  Phase phase_ = Phase::Startup;
  ClientIdentity& identity_;
  std::optional<ProxyPreamble> preamble_; // only behind a load balancer
  SessionState::Parameters parameters_;   // startup parameters that are state
  // ... as a key of LoginInfo::startup_sets; empty: the server need not be asked
  std::string startup_set_;
  LoginInfoPtr info_;
  std::optional<auth::Secret> secret_;
  std::optional<Authenticator> authenticator_;
  std::string auth_reply_; // sent with the welcome
  std::unique_ptr<PoolRequest> request_;
  std::unique_ptr<Backend> backend_;
  InternalQuery* internal_ = nullptr;
  Timer deadline_;
  Timer wait_limit_;
  Timer retry_;
  ParameterList reported_;
  int requests_ = 0;          // SSLRequest and GSSENCRequest seen
  bool opened_fresh_ = false; // what was asked for last is a login of its own
  bool check_deferred_ = false;
  bool asked_defaults_ = false;
  bool defaults_checked_ = false; // ... or cannot be now
  bool startup_checked_ = false;
};

} // namespace weir::child
