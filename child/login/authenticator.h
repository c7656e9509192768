// Decides whether one client may log in:
//
//   select the rule -> check the certificate -> look up the secret -> run the method -> ask the
//   server
//
// Without a rule, a server login without a password comes first and selects the method. If it
// succeeds, only a client with pgweir's LoginOrigin needs no password either. A stored secret
// reaches a server only after the client has passed the method.
#pragma once

#include "child/login/access_check.h"
#include "child/login/auth_query.h"
#include "child/login/login_result.h"
#include "child/login/privilege_check.h"
#include "common/auth/client_auth.h"
#include "common/base/log.h"

namespace weir::child {

class Authenticator {
public:
  // An error is for the client. Called once, possibly from inside start() or take().
  // The result has no `startup`, `info`, `reported` or `backend` yet.
  using Done = std::function<void(Result<LoginResult>)>;

  // `client` must not change until `done` is called.
  Authenticator(const LoginServices& services, Stream& stream, const ClientIdentity& client,
                Done done)
      : services_(services), stream_(stream), client_(client), done_(std::move(done)) {}

  // `on_prompt` is called whenever an exchange begins after waiting for a server.
  void start(std::function<void()> on_prompt);
  // The largest password message that take() accepts now; 0 if none is expected.
  std::size_t expected_size() const { return exchange_ != nullptr ? message_limit_ : 0; }
  void take(Bytes body);
  bool awaits_server() const { return check_ != nullptr; }
  // Releases everything. No callback follows.
  void abandon();

private:
  config::AuthType auth_type() const { return services_.runtime.modes().auth_type; }
  bool is_console() const;
  bool is_external() const;
  bool server_checks_password() const;
  void choose_server_key();
  const BackendKey& server_key() const { return other_key_ ? *other_key_ : client_.key; }

  void start_without_rule();
  void look_up_secret();
  std::optional<Error> check_auth_database(const std::string& name) const;
  void run_method(StoredUser stored);
  void run_server_method();
  void prompt(auth::Method method, std::optional<auth::Secret> expected);
  void on_password(auth::ClientAuthStep& step);
  void check_peer();
  void check_external(const std::string& password);
  void use_stored_secret();
  void method_passed();
  void use_forced_secret();
  bool may_use_token() const;
  void ask_server();
  void renew_or_check(Monotonic arrival);
  void use_cached(const AccessVerdict& verdict);
  void on_verdict(const Result<AccessVerdict>& verdict);
  void on_passwordless_verdict(LoginOrigin pgweir);
  void refuse_unchecked();
  void accept();
  void refuse(Error error, std::string_view cause = {});

  const LoginServices& services_;
  Stream& stream_;
  const ClientIdentity& client_;
  Done done_;
  std::function<void()> on_prompt_;
  std::shared_ptr<const config::DatabaseRoute> route_; // null: the console, or an unknown database
  std::optional<BackendKey> other_key_; // for the server, if that differs from the client's
  bool uses_scram_ = false;
  std::optional<auth::HbaRule> rule_;
  auth::AskedMethod server_method_ = auth::AskedMethod::Unknown; // without a rule
  bool queried_ = false;                                         // auth_query has run
  StoredUser stored_;
  auth::AskedMethod current_for_ = auth::AskedMethod::Unknown; // see LoginRenewal::Request
  std::unique_ptr<auth::ClientAuth> exchange_;
  std::size_t message_limit_ = 0;
  AccessCheck::Fallback fallback_ = AccessCheck::Fallback::None;
  std::unique_ptr<AccessCheck> check_;
  std::unique_ptr<PrivilegeCheck> privilege_check_;
  LoginResult result_;
  CallbackGuard guard_;
};

} // namespace weir::child
