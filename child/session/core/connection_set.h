// The server connections that a session holds, at most one for each node.
#pragma once

#include "child/routing/attempt.h"
#include "child/session/core/client_context.h"
#include "child/session/core/setup_runner.h"
#include "child/state/custom_setting_use.h"
#include "child/state/pin_set.h"

namespace weir::child {

class ConnectionSet {
public:
  ConnectionSet(const ClientContext& client, SetupRunner& runner)
      : client_(client), runner_(runner) {}

  bool empty() const { return set_.empty(); }
  std::span<const std::unique_ptr<Backend>> all() const { return set_; }
  template <typename Test> Backend* find(Test test) const {
    for (const auto& backend : set_) {
      if (test(*backend)) return backend.get();
    }
    return nullptr;
  }
  Backend* at(int node) const {
    return find([node](Backend& one) { return one.node() == node; });
  }
  Backend* primary() const {
    return find([this](Backend& one) { return client_.is_home(one); });
  }
  // The connection of the latest exchange, while it is held.
  Backend* active() const { return active_; }
  void activate(Backend& backend) { active_ = &backend; }
  // A setup query is running on it.
  bool is_busy(const Backend& backend) const { return runner_.uses(backend); }

  CustomSettingUse& custom_settings() { return custom_settings_; }
  const CustomSettingUse& custom_settings() const { return custom_settings_; }
  // It would return an empty string for a custom parameter that must be NULL for this session.
  bool has_foreign_setting(const Backend& backend) const {
    return (backend.custom_settings & unset_settings()) != 0;
  }
  // The session has to use such a connection. Tells the operator, once for each pool.
  void report_foreign_setting(const Backend& backend) const;

  // Only a request for the primary queues (rule 12). If the result is empty, `waiter` is called,
  // possibly before this returns. Follow with add(), request_failed() or withdraw().
  BackendCache::Acquired request(int node, Monotonic deadline, StateImagePtr image,
                                 const Attempt& attempt, PoolStatement statement,
                                 bool in_transaction, BackendWaiter& waiter);
  bool acquiring() const { return waiter_ != nullptr; }
  // While acquiring().
  int requested_node() const { return requested_node_; }
  void withdraw();
  void request_failed() { waiter_ = nullptr; }
  Backend& add(std::unique_ptr<Backend> backend);

  void close(Backend& backend, CloseCause cause);
  // Returns all connections to the pool for a reset, and closes the busy ones.
  void release_all();
  // Between transactions: returns the connections with their settings, which `version` and `image`
  // describe. Keeps the primary's if there is a pin. True if that is a new one for SHOW PINS.
  bool release_unpinned(Pin pin, StateVersion version, const StateImagePtr& image);
  // Gives up the only connection for use by any session with the same settings. Null, without any
  // effect, if it has more of this session than those, or must be reset after each use.
  std::unique_ptr<Backend> share(Backend& backend, StateVersion version,
                                 const StateImagePtr& image);

private:
  parser::SettingBits unset_settings() const {
    return custom_settings_.unset(client_.config().isolate_custom_settings);
  }
  std::unique_ptr<Backend> take(Backend& backend);

  // The session's unnamed statement, on a connection that it has released. lib/pq binds it in the
  // next request, and need not prepare it again if no other session has had that connection.
  struct LeftStatement {
    std::uint64_t serial = 0; // these two are the connection's
    std::uint64_t uses = 0;
    std::uint64_t generation = 0;
  };
  void note_unnamed(const Backend& backend);
  void recover_unnamed(Backend& backend);

  const ClientContext& client_;
  SetupRunner& runner_;
  std::vector<std::unique_ptr<Backend>> set_;
  Backend* active_ = nullptr;
  BackendWaiter* waiter_ = nullptr;
  CustomSettingUse custom_settings_;
  LeftStatement unnamed_;
  int requested_node_ = -1;
  Pin counted_pin_ = Pin::None;
};

} // namespace weir::child
