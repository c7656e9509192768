#include "child/pool/limit_errors.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/sqlstate.h"
#include "common/config/tenants.h"

namespace weir::child {

namespace {

std::string all_in_use(std::int32_t limit, std::string_view of_what, std::int32_t reserve = 0) {
  if (limit == 0)
    return fmt::format("No server connections{} are allowed: the limit is set to 0.", of_what);
  if (reserve > 0)
    return fmt::format("All {} server connections{} are in use, as is the reserve of {}.", limit,
                       of_what, reserve);
  return fmt::format("All {} server connections{} are in use.", limit, of_what);
}

// Where the limit NAME comes from: at run time it is not raised in the file.
std::string with_source(std::string_view name, bool at_run_time) {
  return fmt::format("{}{}", name,
                     at_run_time ? " (set on the admin console; see SHOW LIMITS)" : "");
}

} // namespace

Error no_connection_in_time(ledger::Limit limit, const ledger::PoolName& pool,
                            const config::Config& config, const config::RuntimeOverrides& set,
                            std::int64_t waited) {
  const config::EffectivePool sizes = config::effective_pool(config, pool.database, pool.user, set);
  std::string detail;
  std::string remedy;
  switch (limit) {
  case ledger::Limit::Pool:
    detail = all_in_use(sizes.pool_size,
                        fmt::format(" of user \"{}\" to database \"{}\" on node {}", pool.user,
                                    pool.database, pool.node),
                        sizes.reserve_pool_size);
    remedy = with_source("default_pool_size, or pool_size of the user, the database or both",
                         set.pool.pool_size >= 0 || set.user.pool_size >= 0 ||
                             set.database.pool_size >= 0);
    break;
  case ledger::Limit::Database:
    detail = all_in_use(sizes.max_db_connections,
                        fmt::format(" to database \"{}\" on node {}", pool.database, pool.node));
    remedy = with_source("max_db_connections", set.database.max_connections >= 0);
    break;
  case ledger::Limit::User:
    detail = all_in_use(sizes.max_user_connections,
                        fmt::format(" of user \"{}\" on node {}", pool.user, pool.node));
    remedy = with_source("max_user_connections", set.user.max_connections >= 0);
    break;
  case ledger::Limit::Node:
    detail = fmt::format("Node {} has no free connections.", pool.node);
    remedy = config::plans_budget(config) || config::budget_cap(config) != config::kNoLimit
                 ? "the connection budget (see SHOW BUDGET and SHOW TENANTS)"
                 : "max_connections of the server";
    break;
  case ledger::Limit::Tenant:
    detail = fmt::format("Tenant \"{}\" uses all of its connections on node {}.",
                         config::tenant_of(config, pool.database, pool.user), pool.node);
    remedy = "its limit in [tenants]";
    break;
  case ledger::Limit::None:
  case ledger::Limit::Turn:
    detail = fmt::format(
        "All connections of user \"{}\" to database \"{}\" on node {} that this child process may open are in use.",
        pool.user, pool.database, pool.node);
    remedy = fmt::format("max_pool (now {}) or num_init_children", config.max_pool);
    break;
  }
  return make_error(sqlstate::kTooManyConnections,
                    "query_wait_timeout: no server connection became available in time",
                    std::move(detail),
                    fmt::format("Raise {}, or query_wait_timeout (now {} s).", remedy, waited));
}

Error with_holders(Error error, const Holders& holders, bool pools_sessions) {
  using admin::Pin;
  const auto count = [&](Pin pin) { return holders[static_cast<std::size_t>(pin)]; };
  std::vector<std::string> parts;
  std::string remedies;
  for (std::size_t i = 0; i < std::size(admin::kPins); ++i) {
    if (holders[i] > 0 && i > static_cast<std::size_t>(Pin::Transaction))
      parts.push_back(fmt::format("{} pinned ({})", holders[i], admin::kPins[i].name));
  }
  if (!parts.empty())
    remedies += " To end the pins, see SHOW ADVICE and SHOW CLIENTS on the admin console.";
  if (count(Pin::Transaction) > 0) {
    parts.push_back(fmt::format("{} idle in a transaction", count(Pin::Transaction)));
    remedies +=
        " idle_transaction_timeout ends idle transactions. One that reads on a standby also holds a connection to the primary, unless it is READ ONLY.";
  }
  if (count(Pin::None) > 0) {
    parts.push_back(fmt::format("{} {}", count(Pin::None),
                                pools_sessions ? "held by sessions" : "running a statement"));
    remedies += pools_sessions ? " With pool_mode = transaction, idle sessions hold none."
                               : " SHOW ACTIVITY on the admin console lists the statements.";
  }
  if (!parts.empty())
    error.hint +=
        fmt::format(" The connections of this pool: {}.{}", fmt::join(parts, ", "), remedies);
  return error;
}

Error no_share_in_time(std::uint64_t fingerprint, std::int64_t waited) {
  return make_error(
      sqlstate::kTooManyConnections,
      "query_wait_timeout: no server connection became available in time",
      fmt::format("Statement {:016x} holds its share of the pool, and the rest is kept for other "
                  "statements (fair_pool_sharing).",
                  fingerprint),
      fmt::format(
          "Make the statement faster, or raise the pool size or query_wait_timeout (now {} s).",
          waited));
}

Error statement_overloads_pool(std::uint64_t fingerprint, std::int64_t connections,
                               std::int64_t capacity, const config::Config& config) {
  return make_error(
      sqlstate::kTooManyConnections,
      fmt::format("overload_wait_timeout: statement {:016x} is filling the pool", fingerprint),
      fmt::format(
          "It holds {} of {} server connections. This call waited for {} ms and was not run.",
          connections, capacity, config.overload_wait_timeout),
      "Try again later. SHOW ACTIVITY on the admin console lists the running calls.");
}

Error statement_is_limited(std::uint64_t fingerprint, std::int32_t limit) {
  return make_error(
      sqlstate::kTooManyConnections,
      limit == 0 ? fmt::format("statement {:016x} is blocked by an administrator", fingerprint)
                 : fmt::format("statement {:016x} has reached its limit of {} concurrent call{}",
                               fingerprint, limit, limit == 1 ? "" : "s"),
      "The statement was not run.", "See SHOW STATEMENT_LIMITS on the admin console.");
}

Error no_room_in_ledger() {
  return make_error(
      sqlstate::kTooManyConnections, "pgweir cannot track any more server connections",
      "There are too many connections in one process, or too many databases and users.",
      fmt::format("At most {} databases and {} users can have server connections at a time.",
                  ledger::Ledger::kMaxDatabases, ledger::Ledger::kMaxUsers));
}

Error is_isolated() {
  return make_error(
      sqlstate::kReadOnlyTransaction,
      "this pgweir instance is isolated from its watchdog cluster and refuses writes, because the primary may have changed",
      "Reads still run on standbys, unless isolation_mode is refuse.",
      "Connect to another pgweir instance, or to the virtual IP.");
}

std::string refused_primary_or(const shmem::NodeView& view, std::string_view otherwise) {
  const auto* refused = std::ranges::find_if(view.nodes, &shmem::Node::needs_force);
  if (refused == view.nodes.end()) return std::string(otherwise);
  return fmt::format("Node {} is not used, because {}.", refused - view.nodes.begin(),
                     refused->reason.view());
}

Error nothing_is_reachable(const shmem::NodeView& view) {
  return make_error(
      sqlstate::kCannotConnectNow,
      "server login has been failing, cached error: no node can be reached (server_login_retry)",
      refused_primary_or(view, "No node has been reachable for the duration of server_login_wait."),
      "Run SHOW POOL_NODES on the admin console (database pgweir) to see the state of each node and the reason.");
}

} // namespace weir::child
