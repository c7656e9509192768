#include "common/config/route.h"

#include <algorithm>

namespace weir::config {
namespace {

// A pgbouncer.ini often has an empty server_reset_query for transaction pooling, where PgBouncer
// does not use it. The state of a pinned session must be cleared anyway.
void add_reset_queries(const Config& config, Route& route) {
  std::vector<std::string> queries = config.reset_query_list;
  if (config.dialect == Dialect::PgBouncer) {
    if (route.shares_connections() && !config.server_reset_query_always) queries.clear();
    if (route.shares_connections() && std::ranges::count(queries, "DISCARD ALL") == 0)
      queries.emplace_back("DISCARD ALL");
    queries.insert(queries.begin(), "ABORT");
  }
  route.reset_queries = route.abort_queries = queries;
  std::erase(route.reset_queries, "ABORT");
}

} // namespace

Route make_route(const Config& config, std::string_view database, std::string_view user) {
  const bool ini = config.dialect == Dialect::PgBouncer;
  Route route;
  route.database = database;
  route.user = user;
  route.server = database_route(config, database);
  if (route.server) {
    route.catalog = route.server->catalog_name();
    route.fingerprint = route.server->fingerprint();
  }
  route.pool = effective_pool(config, database, user);
  route.client = effective_client(config, database, user);
  route.query_wait_notify = config.query_wait_notify;
  if (const SectionSettings* line = database_settings(config, database))
    route.connect_query = line->connect_query.value_or("");
  add_reset_queries(config, route);
  route.use_once = ini && route.pool.server_lifetime == 0;
  route.ignores_idle_session = ini && route.shares_connections();
  route.results_key = route.fingerprint ^ std::hash<std::string>()(route.connect_query);
  return route;
}

RouteChange compare(const Route& before, const Route& after) {
  if (before.fingerprint != after.fingerprint) return RouteChange::Server;
  if (before.connect_query != after.connect_query) return RouteChange::Connections;
  const bool same_limits = before.client.client_idle_timeout == after.client.client_idle_timeout &&
                           before.ignores_idle_session == after.ignores_idle_session;
  return same_limits ? RouteChange::Nothing : RouteChange::IdleLimits;
}

RoutePtr RouteTable::find(std::string_view database, std::string_view user) {
  if (const auto known = routes_.find({database, user}); known != routes_.end())
    return known->second;
  if (routes_.size() >= kMaxRoutes) routes_.clear();
  auto route = std::make_shared<const Route>(make_route(*config_, database, user));
  return routes_[{route->database, route->user}] = route;
}

} // namespace weir::config
