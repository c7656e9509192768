// The part of a login after authentication. It finds what the server would report to this client,
// the defaults of its user and database, and whether its startup parameters are valid. The facts
// come from the LoginCache, from other children, or from a connection that then goes to the pool.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "child/backend/internal_query.h"
#include "child/login/login_result.h"
#include "child/login/login_services.h"
#include "child/login/pool_request.h"
#include "child/pool/backend_cache.h"
#include "child/state/login_defaults.h"
#include "child/state/login_info.h"
#include "child/state/replay_messages.h"
#include "common/base/io/event.h"

namespace weir::child {

class LoginCompletion final : private BackendUser {
public:
  // Called once, possibly from start(). After an error, the owner must call abandon().
  using Done = std::function<void(Result<LoginResult>)>;

  enum class Purpose : std::uint8_t { Login, Refresh }; // see DefaultsRefresh

  // Adds `info`, `reported` and `backend` to `authenticated`.
  LoginCompletion(const LoginServices& services, const ClientIdentity& identity,
                  LoginResult authenticated, Done done, Purpose purpose = Purpose::Login);

  void start() { proceed(); }
  // Closes its server connection. Nothing calls back after this.
  void abandon();

private:
  void proceed();
  bool lacks_defaults() const;
  bool another_login_asks_defaults() const;
  bool release_used_backend();
  void open_backend(bool fresh);
  void run(std::string messages, int ready_expected, InternalQuery::Done answered);
  void ask_defaults(DefaultsScope scope = DefaultsScope::All);
  void on_defaults(const std::vector<std::optional<std::string>>& row, std::uint64_t changes);
  void note_fingerprint(std::string fingerprint, std::uint64_t changes);
  void undo_settings();
  void replay(ReplayMessages messages, std::function<void(const ParameterList&)> applied);
  void check_defaults();
  void defaults_have_changed(std::string_view fingerprint, std::uint64_t changes);
  void clean_name();
  std::string* partial_date_style();
  void complete_date_style(std::string& value);
  void welcome();
  bool must_check_defaults() const;
  bool lacks_facts() const;
  void load_shared_facts();
  void poll_facts_after(Milliseconds delay);
  void check_startup_set();
  void startup_set_applied(const ParameterList& told);
  void give_backend_back();
  void fail(Error error);

  std::size_t on_backend_bytes(Backend&, Bytes bytes) override { return bytes.size(); }
  void on_backend_lost(Backend& backend, const Error& error) override;

  const LoginServices& services_;
  const ClientIdentity& identity_;
  const Purpose purpose_;
  Done done_;
  LoginResult result_;      // `startup` has the startup parameters that are session state
  std::string startup_set_; // their key in LoginInfo::startup_sets; empty if they need no check
  SessionState state_;      // the same, while a server checks them
  LoginInfoPtr info_;
  BackendKey date_style_key_; // of complete_date_style()
  std::unique_ptr<PoolRequest> request_;
  std::unique_ptr<Backend> backend_;
  InternalQuery* internal_ = nullptr;
  Timer retry_;
  bool opened_fresh_ = false; // the last request was for a new connection
  bool asked_defaults_ = false;
  bool defaults_checked_ = false; // or they cannot be checked now
  bool startup_checked_ = startup_set_.empty();
  bool over_ = false;
};

} // namespace weir::child
