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

  AccessCheck(const LoginServices& services, BackendKey key, std::optional<auth::Secret> secret,
              Done done);

private:
  int node_to_ask() const;
  void poll();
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
