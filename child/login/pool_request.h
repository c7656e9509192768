// Acquires a pooled connection for a login: to the primary, or without one to any usable node. It
// waits for a free connection and for a reachable server, up to query_wait_timeout.
#pragma once

#include "child/login/login_services.h"

namespace weir::child {

class PoolRequest final : private BackendWaiter {
public:
  // The failure is set if the backend is null. May be called from inside start(), and may destroy
  // the request.
  using Done = std::function<void(std::unique_ptr<Backend>, const LoginFailure&)>;

  // `key` and `secret` must outlive the request. With `fresh` it logs in with exactly that secret.
  // A login check limits `evictions`: see AcquireRequest.
  PoolRequest(const LoginServices& services, const BackendKey& key,
              const std::optional<auth::Secret>& secret, bool fresh, Done done,
              std::optional<std::uint8_t> evictions = {});
  ~PoolRequest();
  PoolRequest(const PoolRequest&) = delete;
  PoolRequest& operator=(const PoolRequest&) = delete;

  void start();

private:
  void on_backend(std::unique_ptr<Backend> backend) override;
  void on_backend_failed(int node, const AcquireFailure& failure) override;
  void wait_for_node(Error reason);
  void fail(Error error);

  const LoginServices& services_;
  const BackendKey& key_;
  const std::optional<auth::Secret>& secret_;
  const bool fresh_;
  bool has_waited_ = false;
  const std::optional<std::uint8_t> evictions_;
  Done done_;
  const std::int64_t timeout_; // seconds; 0: none
  const Monotonic deadline_;
  Timer retry_{services_.runtime.loop(), [this] { start(); }};
};

} // namespace weir::child
