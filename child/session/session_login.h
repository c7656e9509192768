// Runs a client's login, and then starts its session or its admin console. Until a session has
// started, all input goes here.
#pragma once

#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/session/request_loop.h"

namespace weir::child {

class SessionLogin {
public:
  SessionLogin(ClientContext& client, int slot, ClientConnection& connection, RequestLoop& requests)
      : client_(client), slot_(slot), connection_(connection), requests_(requests) {}

  void start();
  // Null before start(), and once the login has succeeded.
  ClientLogin* pending() const { return login_.get(); }
  // Null unless the client has logged in to the admin console.
  ConsoleClient* console() const { return console_.get(); }
  std::size_t console_memory() const { return console_ != nullptr ? console_->memory() : 0; }
  // Returns the number of bytes that it has consumed.
  std::size_t take(Bytes input) {
    const std::size_t taken = console_ != nullptr ? console_->take(input) : login_->take(input);
    is_untouched_ &= taken == 0;
    return taken;
  }
  // The login has consumed nothing yet.
  bool is_untouched() const { return is_untouched_; }
  // In place of start(), after an upgrade.
  void continue_console(ConsoleAccess access, const ConsoleClient::Texts& statements);
  void abandon();

private:
  void welcome(LoginResult& login);
  void open_console(ConsoleAccess access);
  bool begin_console(const LoginResult& login, std::string& out);
  bool begin_session(LoginResult& login, std::string& out);
  std::optional<Error> beyond_limits(const config::EffectiveClient& allowed) const;
  bool may_continue(std::optional<Error> error);

  ClientContext& client_;
  const int slot_;
  ClientConnection& connection_;
  RequestLoop& requests_;
  std::unique_ptr<ClientLogin> login_;
  std::unique_ptr<ConsoleClient> console_;
  bool is_untouched_ = true;
};

} // namespace weir::child
