// Runs pgweir's own read-only queries on Cluster::login_node(). Queries queue for a few
// connections, are retried across lost connections and a failover, and have a deadline.
#pragma once

#include <array>
#include <list>

#include "child/backend/unpooled_connection.h"

namespace weir::child {

using QueryRows = decltype(InternalResult::rows);

struct ServiceQuery {
  BackendKey login; // the password comes from CredentialStore::for_service()
  std::string sql;
  std::vector<std::string> parameters;
};

class ServiceClient {
public:
  static constexpr std::chrono::seconds kDeadline{10};
  // Less than the 5 s for which DROP DATABASE waits for other sessions.
  static constexpr std::chrono::seconds kIdleTimeout{3};
  using Done = std::function<void(const Result<QueryRows>&)>;

  explicit ServiceClient(const BackendServices& services);

  // `done` is called once, never from inside run(), unless `guard` is cancelled first.
  void run(ServiceQuery query, CallbackGuard& guard, Done done);

private:
  struct Request {
    ServiceQuery query;
    std::weak_ptr<void> wanted;
    Done done;
    Monotonic deadline;
  };
  struct Slot {
    std::unique_ptr<UnpooledConnection> connection;
    BackendKey login;
    std::optional<Request> request; // from the start of the login or query
    Monotonic idle_since{};
  };

  void dispatch();
  Slot* slot_for(const BackendKey& login);
  bool is_usable(const Slot& slot) const;
  void connect(Slot& slot);
  void send(Slot& slot);
  void retry(Slot& slot, std::string cause);
  void finish(Slot& slot, Result<QueryRows> result);
  void deliver(Request request, Result<QueryRows> result);
  void tick();

  const BackendServices& services_;
  std::list<Request> queue_;
  std::array<Slot, 2> slots_;
  std::string last_failure_;
  Timer timer_;
};

} // namespace weir::child
