// What the configuration says about one database and user, resolved over all its levels. Pure.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/config/database_route.h"
#include "common/config/effective.h"

namespace weir::config {

struct Route {
  std::string database;                // as the client names it
  std::string user;                    // on the server
  std::optional<DatabaseRoute> server; // empty if there is no such database
  std::string catalog;                 // server->catalog_name()
  std::uint64_t fingerprint = 0;       // server->fingerprint()
  // These two lack the limits that are set at run time.
  EffectivePool pool;
  EffectiveClient client;
  std::int64_t query_wait_notify = 0; // seconds
  std::string connect_query;
  // What runs on a released connection, outside and inside a transaction.
  std::vector<std::string> reset_queries;
  std::vector<std::string> abort_queries;
  bool use_once = false; // PgBouncer's meaning of server_lifetime = 0
  // Under PgBouncer's transaction pooling, idle_session_timeout ends only server connections.
  bool ignores_idle_session = false;
  // Routes with equal values give equal results to equal queries.
  std::uint64_t results_key = 0;

  bool shares_connections() const { return pool.pool_mode != PoolMode::Session; }
  bool forces_user() const { return server && server->user; }
};
using RoutePtr = std::shared_ptr<const Route>;

Route make_route(const Config& config, std::string_view database, std::string_view user);

// What a new route makes outdated. Each value includes those before it.
enum class RouteChange : std::uint8_t {
  Nothing,     // other differences apply at their next use
  IdleLimits,  // the deadlines of idle clients
  Connections, // the open connections and cached results
  Server,      // what is known about its logins
};
RouteChange compare(const Route& before, const Route& after);

// The routes of one configuration. "*" allows any name, so each is made at its first use.
class RouteTable {
public:
  static constexpr std::size_t kMaxRoutes = 10000; // a full table starts again

  explicit RouteTable(std::shared_ptr<const Config> config) : config_(std::move(config)) {}
  RoutePtr find(std::string_view database, std::string_view user);

private:
  std::shared_ptr<const Config> config_;
  std::map<std::pair<std::string_view, std::string_view>, RoutePtr> routes_; // by their own names
};

} // namespace weir::config
