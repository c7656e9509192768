// One client's wait for the server's verdict on its login, when AccessCache has no current one.
//
//   the LoginProbe answers in time   its answer
//   the pool has connections         the last verdict; without one, further probes
//   the pool has none                the login of its first connection, which the client needs
//   anyway
#pragma once

#include "child/login/login_probe.h"
#include "child/login/login_result.h"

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
  void poll();
  bool pool_lives(int node) const;
  void on_refused();
  void on_overdue();
  void ask_pool();
  void finish(Result<AccessVerdict> result);

  const LoginServices& services_;
  const BackendKey key_;
  const std::optional<auth::Secret> secret_;
  const Fallback fallback_;
  const AccessCache::Id id_;
  const Monotonic began_;
  Done done_;
  std::optional<int> node_; // see deciding_node()
  std::shared_ptr<LoginProbe> probe_;
  bool started_probe_ = false;
  std::optional<Monotonic> unanswered_since_;
  std::unique_ptr<PoolRequest> pooled_;
  Timer poll_{services_.runtime.loop(), [this] { poll(); }};
  CallbackGuard guard_;
};

// For a client that was admitted during PAUSE, when no server could be asked. It waits for RESUME,
// for at most query_wait_timeout. An error is the reason to disconnect the client.
std::unique_ptr<AccessCheck> start_deferred_check(const LoginServices& services,
                                                  const ClientIdentity& client,
                                                  const std::optional<auth::Secret>& secret,
                                                  std::function<void(const Status&)> done);

} // namespace weir::child
