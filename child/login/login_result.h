// What a successful login hands to the session.
#pragma once

#include <memory>
#include <optional>

#include "child/backend/backend.h"
#include "child/console/console_runner.h"
#include "child/state/login_info.h"
#include "child/state/session_state.h"
#include "common/auth/verifier.h"

namespace weir::child {

// Who the client is.
struct ClientIdentity {
  std::string user;
  std::string database;
  std::string application_name;
  std::string peer; // numeric address, or "[local]"
  int peer_port = 0;
  std::uint64_t serial = 0; // Runtime::next_serial()
  BackendKey key;
  bool is_local() const { return peer == "[local]"; }
  bool is_replication() const { return !key.replication.empty(); }
};

struct LoginResult {

  ConsoleAccess console = ConsoleAccess::None; // otherwise the remaining fields are not used
  SessionState::Parameters startup;
  std::optional<auth::Secret> secret; // for server logins
  LoginInfoPtr info;
  ParameterList reported;           // ParameterStatus values that differ from the pair's
  std::unique_ptr<Backend> backend; // a connection opened with this client's startup parameters
  bool check_deferred = false;      // start_deferred_check() must confirm the login
  Monotonic verified_at{};          // of the server login on which the client was admitted
  std::string auth_reply{}; // still to be sent, also to the console; ends with AuthenticationOk
};

} // namespace weir::child
