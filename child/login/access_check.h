// Finds out whether the server accepts a login now, when AccessCache does not know.
//
// It logs in on a short-lived connection outside the pool, so a full pool does not delay logins. If
// the server is unreachable or out of slots it falls back to the pool, which waits and closes idle
// connections. A verdict that another login records meanwhile also ends the check.
#pragma once

#include "child/backend/unpooled_connection.h"
#include "child/login/pool_request.h"

namespace weir::child {

class AccessCheck {
public:
  // An error is the reason to refuse the client. Called once, from the event loop; may destroy the
  // check.
  using Done = std::function<void(const Result<AccessVerdict>&)>;

  // LivePool: pgweir has authenticated the client, and the secret is a forced user's. If the server
  // rejects that password, the client is admitted as long as the pool has a connection. That also
  // applies to any client with a token while server_password_command fails.
  enum class Fallback : std::uint8_t { None, LivePool };

  AccessCheck(const LoginServices& services, BackendKey key, std::optional<auth::Secret> secret,
              Done done, Fallback fallback = Fallback::None);

private:
  int node_to_ask() const;
  void poll();
  bool pool_lives() const;
  void admit_to_pool();
  void open_probe();
  void on_probe_login(const LoginFailure* failure);
  void compare_defaults();
  void close_probe();
  void conclude(const Backend& backend, const LoginFailure* failure);
  void check_connection_limit(const Error& refusal);
  void ask_pool();
  void stop();
  void finish(Result<AccessVerdict> result);

  const LoginServices& services_;
  const BackendKey key_;
  const std::optional<auth::Secret> secret_;
  const Fallback fallback_;
  const AccessCache::Id id_;
  const Monotonic began_;
  Done done_;
  std::optional<int> asked_node_;
  std::shared_ptr<void> claim_;
  std::shared_ptr<ledger::ServiceSlot> slot_;
  std::unique_ptr<UnpooledConnection> probe_;
  std::unique_ptr<PoolRequest> pooled_;
  Timer poll_;
  CallbackGuard guard_;
};

} // namespace weir::child
