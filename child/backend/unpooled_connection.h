// A server connection outside all pools, named "pgweir service". It runs one operation at a time.
// Its owner may destroy it at any time, also from a callback; no callback follows.
#pragma once

#include "child/backend/backend_login.h"
#include "child/backend/internal_query.h"
#include "child/runtime/callback_guard.h"
#include "common/base/service_settings.h"

namespace weir::child {

class UnpooledConnection final : private BackendUser {
public:
  // The login includes applying `settings`, whose server version is ignored. Only a connection
  // that checks a client's login or a server's identity may have none. `server` replaces the
  // address that the route would choose.
  UnpooledConnection(const BackendServices& services, int node, BackendKey key,
                     std::optional<auth::Secret> secret, std::optional<ServiceSettings> settings,
                     BackendLogin::Done logged_in, ServerAddress server = {});
  // One that has logged in already, and takes only query_qualified().
  UnpooledConnection(const BackendServices& services, std::unique_ptr<Backend> backend);
  ~UnpooledConnection();
  UnpooledConnection(const UnpooledConnection&) = delete;
  UnpooledConnection& operator=(const UnpooledConnection&) = delete;

  Backend& backend() { return *backend_; }
  // An operation is in progress.
  bool busy() const { return login_ != nullptr || query_ != nullptr || closed_ != nullptr; }
  // It leads to this node, with the current address and TLS settings.
  bool serves(int node) const;

  // False behind a pooler, and without `settings`.
  bool has_own_session() const { return session_.is_own(); }

  // Runs one statement with text parameters, or several statements without: see ServiceSession.
  void query(std::string_view sql, const std::vector<std::string>& parameters,
             InternalQuery::Done done);
  // With the connection's own search_path, for SQL that qualifies every name and operator.
  void query_qualified(std::string_view sql, InternalQuery::Done done);
  // Calls back when the server has closed the connection, and so has freed its slot, or after
  // a second.
  void terminate(std::function<void()> closed);

private:
  void send(std::string messages, InternalQuery::Done done, int ready_expected = 1);
  void apply(ServiceSettings settings, const std::optional<auth::Secret>& secret);
  void identify(const std::optional<auth::Secret>& secret);
  void end_login(const LoginFailure* failure) { std::exchange(logged_in_, nullptr)(failure); }
  void fail_login(LoginFailure::Kind kind, Error error);
  std::size_t on_backend_bytes(Backend&, Bytes bytes) override { return bytes.size(); }
  void on_backend_lost(Backend&, const Error&) override;

  const BackendServices& services_;
  ServiceSession session_;
  BackendLogin::Done logged_in_;
  std::unique_ptr<Backend> backend_;
  std::unique_ptr<BackendLogin> login_;
  InternalQuery* query_ = nullptr;
  std::function<void()> closed_;
  Timer close_deadline_;
  CallbackGuard guard_;
};

} // namespace weir::child
