// A server connection outside all pools, named "pgweir service". It runs one operation at a time.
// Its owner may destroy it at any time, also from a callback; no callback follows.
#pragma once

#include "child/backend/backend_login.h"
#include "child/backend/internal_query.h"
#include "child/runtime/callback_guard.h"

namespace weir::child {

class UnpooledConnection final : private BackendUser {
public:
  UnpooledConnection(const BackendServices& services, int node, BackendKey key,
                     std::optional<auth::Secret> secret, BackendLogin::Done logged_in);
  ~UnpooledConnection();
  UnpooledConnection(const UnpooledConnection&) = delete;
  UnpooledConnection& operator=(const UnpooledConnection&) = delete;

  const Backend& backend() const { return *backend_; }

  // Runs one statement with text parameters.
  void query(std::string_view sql, const std::vector<std::string>& parameters,
             InternalQuery::Done done);
  // Calls back when the server has closed the connection, and so has freed its slot.
  void terminate(std::function<void()> closed);

private:
  std::size_t on_backend_bytes(Backend&, Bytes bytes) override { return bytes.size(); }
  void on_backend_drained(Backend&) override {}
  void on_backend_lost(Backend&, const Error&) override;

  const BackendServices& services_;
  std::unique_ptr<Backend> backend_;
  std::unique_ptr<BackendLogin> login_;
  InternalQuery* query_ = nullptr;
  std::function<void()> closed_;
  CallbackGuard guard_;
};

} // namespace weir::child
