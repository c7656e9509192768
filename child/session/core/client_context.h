// Who the client is, and the services and configuration that apply to it.
// SessionLogin fills it. Components only read it.
#pragma once

#include "child/login/login_result.h"
#include "child/protocol/cancel_key.h"
#include "child/routing/resolver.h"
#include "child/routing/unknown_code.h"
#include "child/runtime/session_traffic.h"
#include "child/session/core/session_services.h"
#include "child/state/session_settings.h"
#include "child/state/session_snapshot.h"
#include "common/base/log.h"
#include "common/config/section_settings.h"
#include "common/shmem/mapping.h"

namespace weir::child {

using config::PoolMode;

struct ClientContext {
  ClientContext(const SessionServices& shared, std::uint64_t session_number)
      : services(shared), number(session_number) {}

  const SessionServices& services;
  const std::uint64_t number; // unique in this process
  CancelKey cancel_key;
  std::int64_t connected_epoch = 0;
  ClientIdentity identity;
  LoginInfoPtr login; // null before the login ends, and on the console
  std::optional<auth::Secret> secret;
  bool check_deferred = false; // start_deferred_check() must confirm the login
  bool on_standby_port = false;
  // route = standby is in effect. It follows wants_standby() when the session can change its
  // server.
  bool standby_only = false;
  PoolMode pool_mode = PoolMode::Session;
  // After a reload it follows `login` once the session holds no connection. Null without `login`.
  ServerGroupPtr servers;
  SessionSettings overrides; // PGPOOL SET
  SessionTraffic traffic;
  mutable std::size_t checked_memory = 0; // by the last check_memory()

  const config::Config& config() const {
    return overrides.config() != nullptr ? *overrides.config() : services.runtime.config();
  }
  const config::Modes& modes() const {
    return overrides.config() != nullptr ? overrides.modes() : services.runtime.modes();
  }
  // Commits wait for the list of synchronous_mode, which another proxy may manage.
  bool has_synchronous_commits() const {
    return modes().synchronous_commits || shared_status().has_managed_list;
  }
  const config::Route& route() const { return *login->route; }
  const lb::Policy& policy() const { return services.runtime.policy(); }
  const shmem::NodeView& nodes() const { return servers->nodes(); }
  bool has_other_nodes() const { return servers->has_readers(); }
  // A shutdown waits for the open transactions.
  bool refuses_new_transactions() const {
    return services.control.state().shutdown == shmem::PoolerAction::WaitForServers;
  }
  const std::string& catalog() const { return servers->catalog(); }
  bool is_rerouted() const { return servers != login->servers; }
  const shmem::Node& node(int id) const { return nodes().nodes[static_cast<std::size_t>(id)]; }
  // The pool of the client's database and user on that node. Null until it has been used.
  const BackendGroup* group(int id) const {
    const auto index = static_cast<std::size_t>(id);
    return index < login->groups.size() ? login->groups[index] : nullptr;
  }
  EventLoop& loop() const { return services.runtime.loop(); }
  Monotonic now() const { return loop().now(); }
  std::int64_t now_us() const { return monotonic_microseconds(now()); }
  std::int64_t now_ms() const { return monotonic_milliseconds(now()); }
  shmem::ServerStatus& shared_status() const {
    return services.runtime.context().mapping->status();
  }
  // Changes with the catalog of the session's database.
  std::uint64_t catalog_epoch() const {
    return services.resolver.catalog().facts().version(catalog());
  }
  // The catalog_epoch() that the current resolutions reflect, or 0 if they may be older.
  std::uint64_t resolved_epoch() const {
    const std::uint64_t version = catalog_epoch();
    return services.resolver.catalog().epoch() == services.resolver.epoch() ? version : 0;
  }
  StatementRegistry& registry() const { return services.backends.statements(); }

  config::CausalMode causal_mode() const {
    if (const auto own = overrides.causal_reads()) return *own;
    const config::EffectiveClient& client = route().client;
    if (on_standby_port) return client.standby_port_causal_reads;
    return standby_only ? client.standby_route_causal_reads : client.causal_reads;
  }
  // strict is written in the configuration or set by the session, and is not only the default.
  bool has_chosen_strict() const {
    const bool is_default =
        !overrides.causal_reads() && !route().client.has_chosen_mode && !on_standby_port;
    return causal_mode() == config::CausalMode::Strict && !is_default;
  }
  // The mode that takes effect, which needs WAL positions.
  config::CausalMode effective_causal_mode() const {
    return services.runtime.checks_replay() && servers->replicates() ? causal_mode()
                                                                     : config::CausalMode::Off;
  }
  bool wants_standby() const {
    return on_standby_port || route().client.route == config::ClientRoute::Standby;
  }
  bool primary_only() const {
    return route().client.route == config::ClientRoute::Primary && !standby_only;
  }
  config::TransactionRouting transaction_routing() const {
    return overrides.transaction_routing().value_or(route().client.transaction_routing);
  }
  // By primary_routing_query_pattern_list or allow_sql_comments.
  bool keeps_on_primary(std::string_view sql) const {
    return policy().matches_primary_pattern(sql) ||
           (!config().allow_sql_comments && has_plain_lead(sql));
  }
  // If not, no setting asks for a log of this client's statements or messages.
  bool may_log_traffic() const {
    return services.runtime.tells_statements() || overrides.config() != nullptr;
  }
  // The user is in admin_users.
  bool is_administrator() const;
  // Transaction or statement pooling.
  bool shares_connections() const { return pool_mode != PoolMode::Session; }
  // Catalog facts decide where a read runs, or which reads of any client a write affects.
  bool reads_depend_on_facts() const {
    return services.runtime.marks_writes() || (policy().load_balance() && has_other_nodes() &&
                                               modes().clustering != config::Clustering::Raw);
  }
  // Prepared statements get pgweir's own names on the servers.
  bool shares_statements() const {
    return shares_connections() && config().max_prepared_statements > 0;
  }
  // By the health checks.
  bool is_primary(const Backend& backend) const { return backend.node() == nodes().primary; }
  // No other node could run what this one refuses.
  bool is_last_resort(const Backend& backend) const { return standby_only || is_primary(backend); }
  // By the server's own report. Before PostgreSQL 14: unless it is known to be a standby.
  bool is_writable(const Backend& backend) const {
    if (!servers->replicates()) return true;
    const auto standby = backend.parameters.standby();
    return standby ? !*standby : nodes().primary < 0 || is_primary(backend);
  }
  // The session's pins and transactions belong to this connection, and cannot move to another. The
  // standby route holds one connection at most, and treats it as the other routes treat the
  // primary's.
  bool is_home(const Backend& backend) const { return standby_only || is_writable(backend); }

  // The FATAL error if that many bytes exceed max_client_state_size; otherwise null.
  // Reports any growth to the host, which enforces the limit for all clients.
  std::unique_ptr<Error> check_memory(std::size_t bytes) const;
  shmem::DatabaseCounts* statistics_row() const;
  log::Context log_context() const;
  template <typename... Arguments>
  void write_log(log::Level level, fmt::format_string<Arguments...> format,
                 Arguments&&... arguments) const {
    log::print(level, log_context(), format, std::forward<Arguments>(arguments)...);
  }

  // Logs it the first time that a session of this child names the subject.
  template <typename... Arguments>
  void warn_once(std::string subject, fmt::format_string<Arguments...> format,
                 Arguments&&... arguments) const {
    if (services.unknown_code.first_warning(std::move(subject)))
      write_log(log::Level::Warning, format, std::forward<Arguments>(arguments)...);
  }

  void save(SessionSnapshot& snapshot) const;
  // After save(), for a program that may have another password file.
  void save_whole_secret(SessionSnapshot& snapshot) const;
  void restore(SessionSnapshot& snapshot);
  // The part of it that applies without `login` too.
  void restore_identity(SessionSnapshot& snapshot);

private:
  bool has_plain_lead(std::string_view sql) const;
};

} // namespace weir::child
