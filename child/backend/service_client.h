// Runs pgweir's own read-only queries on the primary, or on a standby while there is none. Queries
// with the same login share one connection within max_service_connections. They are retried across
// lost connections and a failover, until internal_query_timeout has passed since run().
#pragma once

#include <list>
#include <set>

#include "child/backend/unpooled_connection.h"
#include "common/ledger/service_budget.h"

namespace weir::child {

// Replaces the node and the password that ServiceClient would choose.
struct ClientLoginUse {
  int node = -1; // -1: nothing is replaced
  std::optional<auth::Secret> secret;
  ServerAddress server = {}; // if it has an address
  bool one_query = false;    // each query gets a new connection, without ServiceSettings
  bool operator==(const ClientLoginUse&) const = default;
};

struct ServiceQuery {
  BackendKey login; // the password comes from CredentialStore::for_service()
  std::string sql;
  std::vector<std::string> parameters;
  ledger::ServiceUse use = ledger::ServiceUse::Login;
  std::string_view setup = {}; // static SQL that runs first, once on each connection
  // Called while the query waits, and just before it is sent. False completes it without rows.
  std::function<bool()> still_needed = {};
  // An administrator wrote the SQL. If it names an object that is not in pg_catalog, it runs again
  // with the search path of its role.
  bool may_need_role_path = false;
  ClientLoginUse as_client = {};
  std::string if_empty = {};      // runs in place of `sql` if that returns no rows
  std::string behind_pooler = {}; // runs there in place of `setup` and `sql`; needed with a `setup`
};

class ServiceClient {
public:
  // An error is FATAL if the login failed or the deadline passed (57P03).
  using Done = std::function<void(const Result<QueryRows>&)>;

  explicit ServiceClient(const BackendServices& services);

  // `done` is called once, never from inside run(), unless `guard` is cancelled first.
  void run(ServiceQuery query, CallbackGuard& guard, Done done);
  // Every other UnpooledConnection needs a slot from here.
  ledger::ServiceBudget& budget() { return budget_; }
  // The nodes or another child's use of the budget may have changed.
  void on_wake();
  // Closes the connections that follow [databases], because an entry may lead elsewhere now.
  void disconnect_entries();
  void close_idle(const std::function<bool(std::string_view database)>& unwanted);

private:
  struct Request {
    ServiceQuery query;
    std::weak_ptr<void> wanted;
    Done done;
    Monotonic deadline;
    bool sent = false;
  };
  struct Channel {
    BackendKey login;
    ClientLoginUse as_client;
    ledger::ServiceUse use{};
    ServiceSearchPath search_path{};
    std::list<Request> queue{}; // only the first can have been sent
    std::shared_ptr<ledger::ServiceSlot> slot{};
    std::unique_ptr<UnpooledConnection> connection{};
    bool used = false; // the connection has run a query
    bool set_up = false;
    Monotonic retry_at{};
    std::string last_failure{};
  };

  void schedule() { timer_.arm(Milliseconds::zero()); }
  Monotonic new_deadline() const;
  void enqueue(Request request, ServiceSearchPath search_path);
  void update();
  bool is_paused(const Channel& channel) const;
  void expire(Channel& channel);
  void advance(Channel& channel);
  void connect(Channel& channel, int node);
  void send(Channel& channel);
  void on_answer(Channel& channel, InternalResult& result);
  void disconnect(Channel& channel);
  void retry(Channel& channel, std::string cause);
  void refuse(Channel& channel, Error error);
  void deliver(Request& request, Result<QueryRows> result);

  const BackendServices& services_;
  Timer timer_{services_.runtime.loop(), [this] { update(); }};
  ledger::ServiceBudget budget_;
  std::list<Channel> channels_;
  // The database and SQL of each query that has run only with the search path of its role.
  std::set<std::pair<std::string, std::string>> need_role_path_;
};

} // namespace weir::child
