// SHOW DATABASES, SHOW USERS and SHOW LISTS.
#include <fmt/format.h>

#include <map>
#include <set>

#include "child/admin/console_tables.h"
#include "common/config/database_route.h"

namespace weir::admin {
namespace {

struct Sums {
  std::int32_t clients = 0;
  std::int32_t servers = 0;
};
using SumsByName = std::map<std::string, Sums, std::less<>>;

std::int32_t clients_of(const PoolFacts& pool) {
  return pool.of(PoolCount::ClActive) + pool.of(PoolCount::ClWaiting);
}

// Of all pools, by the name that NAME_OF takes of them; also of those that have nothing but leases.
template <typename NameOf> SumsByName sums_by(const ConsoleView& view, NameOf name_of) {
  SumsByName sums;
  for (const PoolFacts& pool : view.census.pools) sums[name_of(pool)].clients += clients_of(pool);
  for (const ledger::PoolRow& row : view.leases) sums[name_of(row)].servers += row.leased;
  return sums;
}

const shmem::Node* shown_node(const shmem::NodeView& nodes) {
  if (nodes.primary >= 0 && nodes.primary < nodes.count)
    return &nodes.nodes[static_cast<std::size_t>(nodes.primary)];
  return nodes.count > 0 ? &nodes.nodes[0] : nullptr;
}

std::optional<std::string_view> own_pool_mode(const config::SectionSettings& line) {
  return line.pool_mode ? std::optional(config::enum_word(*line.pool_mode)) : std::nullopt;
}

// The console itself among the databases.
Row console_row(const ConsoleView& view, const std::string& name, const Sums& sums) {
  const bool limited = view.config->dialect == config::Dialect::PgBouncer;
  const std::int64_t most_clients = limited ? view.config->max_db_client_connections : 0;
  return to_row(name, std::nullopt, view.config->port, name, name, 2, 0, std::nullopt, 0,
                "statement", std::nullopt, 0, 0, most_clients, sums.clients, 0, 0, 0, 0);
}

Row database_row(const ConsoleView& view, const std::string& name, const Sums& sums) {
  const config::SectionSettings nothing;
  const config::SectionSettings* line = config::database_settings(*view.config, name);
  const config::SectionSettings& said = line != nullptr ? *line : nothing;
  const config::RuntimeOverrides overrides = select_overrides(view.overrides, name, "");
  const config::EffectivePool pool = config::effective_pool(*view.config, name, "", overrides);
  const config::EffectiveClient client =
      config::effective_client(*view.config, name, "", overrides);
  const shmem::Node* node = shown_node(*view.nodes);
  const bool blocked =
      pool.pool_size == 0 || pool.max_db_connections == 0 || client.max_db_client_connections == 0;
  std::optional<std::string> host(node != nullptr ? node->hostname.view() : "");
  std::int64_t port = node != nullptr ? node->port : 0;
  if (const auto route = config::database_route(*view.config, name); route && route->direct()) {
    host = said.host;
    port = route->port;
  }
  const bool paused = view.pooler != nullptr && view.pooler->paused(name);
  const bool disabled = view.pooler != nullptr && view.pooler->of(name).disabled;
  return to_row(name, host, port, said.dbname.value_or(name), said.user,
                shown_limit(pool.pool_size), pool.min_pool_size,
                shown_limit(pool.reserve_pool_size), pool.server_lifetime, own_pool_mode(said),
                host_order(*view.config, name), shown_limit(pool.max_db_connections), sums.servers,
                shown_limit(client.max_db_client_connections), sums.clients, paused, disabled,
                blocked, pool.reserve_pool_size);
}

std::set<std::string> database_names(const ConsoleView& view, const SumsByName& sums) {
  std::set<std::string> names;
  for (const auto& [name, line] : view.config->settings.databases) names.insert(name);
  for (const auto& [name, sum] : sums) names.insert(name);
  for (const DatabaseTraffic& traffic : view.traffic) names.insert(traffic.database);
  for (const ledger::Override& one : view.overrides) {
    if (one.kind != ledger::OverrideKind::User) names.insert(one.database);
  }
  for (const auto& one : view.pooler != nullptr ? view.pooler->databases()
                                                : std::span<const shmem::DatabaseControl>()) {
    if (one.paused != shmem::PauseCause::None || one.disabled) names.emplace(one.name.view());
  }
  names.erase("*");
  const bool ini = view.config->dialect == config::Dialect::PgBouncer;
  if (ini)
    std::erase_if(names, [&](const auto& name) {
      return !config::database_route(*view.config, name) && !sums.contains(name);
    });
  names.insert("pgbouncer");
  if (!ini) names.insert("pgweir");
  return names;
}

std::set<std::string> user_names(const ConsoleView& view, const SumsByName& sums) {
  std::set<std::string> names;
  for (const auto& [name, line] : view.config->settings.users) names.insert(name);
  for (const auto& [name, sum] : sums) names.insert(name);
  for (const ledger::Override& one : view.overrides) {
    if (one.kind != ledger::OverrideKind::Database) names.insert(one.user);
  }
  return names;
}

SumsByName by_database(const ConsoleView& view) {
  return sums_by(view, [](const auto& pool) { return pool.database; });
}
SumsByName by_user(const ConsoleView& view) {
  auto sums = sums_by(view, [](const auto& pool) { return pool.user; });
  if (view.clients_by_user.empty()) return sums;
  // The clients of a forced user count under their own names.
  for (auto& [name, sum] : sums) sum.clients = 0;
  for (const auto& [name, clients] : view.clients_by_user) sums[name].clients = clients;
  return sums;
}

// PgBouncer's form of a size of a user: nine wide, and nothing if the user has none of its own.
std::string own_size(std::int32_t runtime, const std::optional<std::int64_t>& in_file) {
  if (runtime >= 0) return fmt::format("{:9}", shown_limit(runtime));
  return in_file ? fmt::format("{:9}", *in_file) : std::string();
}

} // namespace

Rowset show_databases(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"name"},
                 {"host"},
                 {"port", kInt4},
                 {"database"},
                 {"force_user"},
                 {"pool_size", kInt4},
                 {"min_pool_size", kInt4},
                 {"reserve_pool_size", kInt4},
                 {"server_lifetime", kInt4},
                 {"pool_mode"},
                 {"load_balance_hosts"},
                 {"max_connections", kInt4},
                 {"current_connections", kInt4},
                 {"max_client_connections", kInt4},
                 {"current_client_connections", kInt4},
                 {"paused", kInt4},
                 {"disabled", kInt4},
                 {"blocked", kInt4},
                 {"reserve_pool", kInt4}}; // the name before PgBouncer 1.24, which exporters read
  SumsByName sums = by_database(view);
  for (const std::string& name : database_names(view, sums)) {
    const Sums& sum = sums[name];
    out.rows.push_back(is_console(name) ? console_row(view, name, sum)
                                        : database_row(view, name, sum));
  }
  return out;
}

Rowset show_users(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"name"},
                 {"pool_size"},
                 {"reserve_pool_size"},
                 {"pool_mode"},
                 {"max_user_connections", kInt4},
                 {"current_connections", kInt4},
                 {"max_user_client_connections", kInt4},
                 {"current_client_connections", kInt4},
                 {"blocked", kInt4}};
  SumsByName sums = by_user(view);
  const config::SectionSettings nothing;
  for (const std::string& name : user_names(view, sums)) {
    const Sums& sum = sums[name];
    const auto line = view.config->settings.users.find(name);
    const config::SectionSettings& said =
        line != view.config->settings.users.end() ? line->second : nothing;
    const config::RuntimeOverrides overrides = select_overrides(view.overrides, "", name);
    const config::EffectivePool pool = config::effective_pool(*view.config, "", name, overrides);
    const config::EffectiveClient client =
        config::effective_client(*view.config, "", name, overrides);
    const bool blocked = overrides.user.pool_size == 0 || pool.max_user_connections == 0 ||
                         client.max_user_client_connections == 0;
    out.add(name, own_size(overrides.user.pool_size, said.pool_size),
            own_size(overrides.user.reserve_pool_size, said.reserve_pool_size), own_pool_mode(said),
            shown_limit(pool.max_user_connections), sum.servers,
            shown_limit(client.max_user_client_connections), sum.clients, blocked);
  }
  return out;
}

Rowset show_lists(const ConsoleView& view) {
  std::int32_t clients = 0;
  std::int32_t free_servers = 0;
  std::int32_t used_servers = 0;
  for (const PoolFacts& pool : view.census.pools) {
    clients += clients_of(pool);
    free_servers += pool.of(PoolCount::SvIdle) + pool.of(PoolCount::SvUsed);
    used_servers += pool.of(PoolCount::SvActive) + pool.of(PoolCount::SvTested) +
                    pool.of(PoolCount::SvLogin) + pool.of(PoolCount::SvBeingCanceled);
  }
  Rowset out;
  out.columns = {{"list"}, {"items", kInt4}};
  out.add("databases", database_names(view, by_database(view)).size());
  out.add("users", user_names(view, by_user(view)).size());
  out.add("peers", view.config->settings.peers.size());
  out.add("pools", view.census.pools.size());
  out.add("peer_pools", show_peer_pools(view).rows.size());
  out.add("free_clients", 0);
  out.add("used_clients", clients);
  out.add("login_clients", view.census.logins);
  out.add("free_servers", free_servers);
  out.add("used_servers", used_servers);
  out.add("dns_names", show_dns_hosts(view.census).rows.size());
  for (const char* name : {"dns_zones", "dns_queries", "dns_pending"}) out.add(name, 0);
  out.add("nodes", view.nodes->count);
  out.add("children", view.children);
  return out;
}

} // namespace weir::admin
