// PgBouncer's half of exact_show.h.
#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "child/admin/console_show.h"
#include "child/admin/console_tables.h"
#include "child/admin/exact_show.h"
#include "child/admin/projection.h"
#include "common/admin/show_version.h"
#include "common/base/text.h"
#include "common/config/pgbouncer.h"
#include "common/config/section_settings.h"

namespace weir::admin {
namespace {

// PgBouncer's console is one database with one pool, whose user has the same name.
constexpr const char* kAdminName = "pgbouncer";

void merge_console_traffic(std::vector<DatabaseTraffic>& databases) {
  const auto consoles =
      std::stable_partition(databases.begin(), databases.end(),
                            [](const DatabaseTraffic& one) { return !is_console(one.database); });
  DatabaseTraffic console = sum_of(std::vector(consoles, databases.end()));
  console.database = kAdminName;
  databases.erase(consoles, databases.end());
  const auto place =
      std::ranges::lower_bound(databases, console.database, {}, &DatabaseTraffic::database);
  databases.insert(place, std::move(console));
}

// Counts the clients of both console databases as PgBouncer counts those of its own.
void merge_consoles(ConsoleView& view) {
  merge_console_traffic(view.traffic);
  view.census.pools.push_back({.database = kAdminName, .user = kAdminName});
  for (PoolFacts& pool : view.census.pools) {
    if (is_console(pool.database)) pool.database = pool.user = kAdminName;
  }
  merge_pools(view.census.pools);
  for (SocketFacts& client : view.census.clients) {
    if (!is_console(client.database)) continue;
    client.database = kAdminName;
    client.state = SocketState::Idle; // it has no server connection
  }
}

// PgBouncer also lists the users as which it logs in to servers, before their first use.
void add_server_users(ConsoleView& view) {
  const auto add = [&view](const std::string& name) {
    if (!name.empty()) view.clients_by_user.try_emplace(name, 0);
  };
  add(view.config->auth_user);
  for (const auto& [name, entry] : view.config->settings.databases) {
    add(entry.user.value_or(""));
    add(entry.auth_user.value_or(""));
  }
}

// ---- Rows and values that differ

// CloudNativePG reads SHOW STATS by position, and fails on more than the columns of 1.25.2.
bool shows_login_counts(const config::Config& config) {
  if (config.show_login_counts != "auto") return config.show_login_counts == "on";
  return config.auth_user != "cnpg_pooler_pgbouncer";
}

// `names` are separated by spaces.
bool is_listed(std::string_view names, std::string_view name) {
  return std::ranges::count(split_fields(names, ' '), name) > 0;
}

void drop_rows(Rowset& result, std::string_view column, std::string_view values) {
  std::erase_if(result.rows, [&](Row& row) {
    return is_listed(values, cell_of(result, row, column).value_or(""));
  });
}

// PgBouncer shows load_balance_hosts for every host list, and only there.
void set_host_order(Rowset& result, const ConsoleView& view) {
  for (Row& row : result.rows) {
    const std::string& database = row.front().value_or("");
    const config::SectionSettings* entry =
        is_console(database) ? nullptr : config::database_settings(*view.config, database);
    const bool has_list =
        entry != nullptr && entry->host.value_or("").find(',') != std::string::npos;
    auto& order = cell_of(result, row, "load_balance_hosts");
    order = has_list ? std::optional(order.value_or("round-robin")) : std::nullopt;
  }
}

void adjust_databases(Rowset& result, const ConsoleView& view) {
  drop_rows(result, "name", "pgweir");
  set_host_order(result, view);
  for (Row& row : result.rows) {
    // A PAUSE of all databases shows only in SHOW STATE.
    if (view.pooler != nullptr &&
        view.pooler->of(row.front().value_or("")).paused == shmem::PauseCause::None)
      cell_of(result, row, "paused") = "0";
    if (row.front() != kAdminName) continue;
    cell_of(result, row, view.config->show_reserve_pool_as) = "0";
    cell_of(result, row, "server_lifetime") = std::to_string(view.config->connection_max_age);
    cell_of(result, row, "max_connections") = std::to_string(view.config->max_db_connections);
  }
}

void adjust_servers(Rowset& result, const ConsoleView& /*view*/) {
  for (Row& row : result.rows) {
    auto& state = cell_of(result, row, "state");
    if (state == "login") state = "new";
  }
}

void adjust_fds(Rowset& result, const ConsoleView& /*view*/) {
  drop_rows(result, "database", kAdminName);
}

void adjust_totals(Rowset& result, const ConsoleView& view) {
  if (!shows_login_counts(*view.config))
    drop_rows(result, "name", "total_client_login_count avg_client_login_count");
}

std::int64_t list_items(const Rowset& lists, std::string_view name) {
  const auto row =
      std::ranges::find_if(lists.rows, [name](const Row& one) { return one.front() == name; });
  return std::stoll(row->back().value_or("0"));
}

// PgBouncer's used_ lists count all connections, and its free_ lists count spare memory slots.
// Alerts fire when those reach 0, so free_clients is the number of clients that can still connect.
void adjust_lists(Rowset& result, const ConsoleView& view) {
  drop_rows(result, "list", "nodes children");
  const std::int64_t clients = list_items(result, "used_clients") + view.census.logins;
  const std::int64_t servers =
      list_items(result, "used_servers") + list_items(result, "free_servers");
  const std::int64_t client_limit = view.config->max_client_conn > 0
                                        ? view.config->max_client_conn
                                        : std::numeric_limits<std::int32_t>::max();
  for (Row& row : result.rows) {
    if (row.front() == "used_clients") row.back() = std::to_string(clients);
    if (row.front() == "used_servers") row.back() = std::to_string(servers);
    if (row.front() == "free_clients")
      row.back() = std::to_string(std::max<std::int64_t>(client_limit - clients, 0));
  }
}

// pgweir has no such caches. Each row counts the corresponding objects, and iobuf_cache has the
// resident pages of all children, so that the sum of memtotal is the memory in use.
void adjust_mem(Rowset& result, const ConsoleView& view) {
  Rowset lists = show_lists(view);
  adjust_lists(lists, view);
  std::int64_t page_size = 0;
  std::int64_t pages = 0;
  for (Row& child : result.rows) {
    page_size = std::stoll(cell_of(result, child, "size").value_or("0"));
    pages += std::stoll(cell_of(result, child, "used").value_or("0"));
  }
  result.rows.clear();
  const auto add = [&result](const char* name, std::int64_t used, std::int64_t size = 0) {
    const std::int64_t total =
        std::min<std::int64_t>(used * size, std::numeric_limits<std::int32_t>::max());
    result.add(name, size, used, "0", total);
  };
  add("user_cache", list_items(lists, "users"));
  add("credentials_cache", 0);
  add("db_cache", list_items(lists, "databases"));
  add("peer_cache", list_items(lists, "peers"));
  add("peer_pool_cache", list_items(lists, "peer_pools"));
  add("pool_cache", list_items(lists, "pools"));
  add("outstanding_request_cache", 0);
  add("server_cache", list_items(lists, "used_servers"));
  add("client_cache", list_items(lists, "used_clients"));
  add("iobuf_cache", pages, page_size);
  add("var_list_cache", 0);
  add("server_prepared_statement_cache", 0);
}

// Only PgBouncer's parameters, under its names and with its defaults, whatever the file's format.
void adjust_config(Rowset& result, const ConsoleView& view) {
  constexpr std::string_view kNullUnlessSet =
      "auth_dbname auth_file auth_ident_file auth_ldap_options auth_user client_tls13_ciphers "
      "conffile server_tls13_ciphers user";
  result = show_pgbouncer_config(*view.config);
  for (Row& row : result.rows) {
    if (row.front() == "unix_socket_mode") cell_of(result, row, "default") = "0777";
    if (row.front() == "verbose") cell_of(result, row, "default").reset();
    if (!is_listed(kNullUnlessSet, row.front().value_or(""))) continue;
    cell_of(result, row, "default").reset();
    if (auto& value = cell_of(result, row, "value"); value == "") value.reset();
  }
}

void adjust_version(Rowset& result, const ConsoleView& /*view*/) {
  result.rows = {Row{std::string(kPgBouncerRelease)}};
}

// ---- The results

struct PgBouncerResult {
  ConsoleShow show;
  std::string_view first_addition; // pgweir's columns begin with it; empty if there are none
  void (*adjust)(Rowset&, const ConsoleView&) = nullptr; // runs before the projection
};

// SHOW PEERS, PEER_POOLS, DNS_HOSTS, DNS_ZONES and STATE have no additions.
constexpr PgBouncerResult kPgBouncerResults[] = {
    {ConsoleShow::Clients, "child"},
    {ConsoleShow::Servers, "child", adjust_servers},
    {ConsoleShow::Sockets, "child"},
    {ConsoleShow::ActiveSockets, "child"},
    {ConsoleShow::Fds, "child", adjust_fds},
    {ConsoleShow::Pools, "sv_closing", set_host_order},
    {ConsoleShow::Databases, "blocked", adjust_databases},
    {ConsoleShow::Users, "blocked"},
    {ConsoleShow::Stats, "total_requests"},
    {ConsoleShow::StatsTotals, {}},
    {ConsoleShow::StatsAverages, {}},
    {ConsoleShow::Totals, {}, adjust_totals},
    {ConsoleShow::Lists, {}, adjust_lists},
    {ConsoleShow::Mem, {}, adjust_mem},
    {ConsoleShow::Config, "unit", adjust_config},
    {ConsoleShow::Version, {}, adjust_version}};

Rowset with_exact_columns(Rowset result, const PgBouncerResult& exact,
                          const config::Config& config) {
  std::vector<std::string> names = names_before(result, exact.first_addition);
  if (!shows_login_counts(config))
    std::erase_if(names, [](const auto& name) { return name.ends_with("client_login_count"); });
  if (exact.show == ConsoleShow::Databases)
    *std::ranges::find(names, "reserve_pool_size") = config.show_reserve_pool_as;
  return project(std::move(result), names);
}

} // namespace

ShowForm pgbouncer_form(const config::Config& config, std::string_view database) {
  const bool wanted = config.dialect == config::Dialect::PgBouncer || config.exact_show_columns;
  return wanted && database == kAdminName ? ShowForm::Exact : ShowForm::Extended;
}

std::vector<Column> pgbouncer_columns(ConsoleShow show, const config::Config& config) {
  const auto* exact = std::ranges::find(kPgBouncerResults, show, &PgBouncerResult::show);
  if (exact == std::end(kPgBouncerResults)) return console_columns(show);
  return with_exact_columns({console_columns(show), {}}, *exact, config).columns;
}

Rowset pgbouncer_rows(ConsoleShow show, ConsoleView view) {
  const auto* exact = std::ranges::find(kPgBouncerResults, show, &PgBouncerResult::show);
  if (exact == std::end(kPgBouncerResults)) return console_rows(show, view);
  merge_consoles(view);
  if (show == ConsoleShow::Users || show == ConsoleShow::Lists || show == ConsoleShow::Mem)
    add_server_users(view);
  Rowset result = console_rows(show, view);
  if (exact->adjust != nullptr) exact->adjust(result, view);
  return with_exact_columns(std::move(result), *exact, *view.config);
}

} // namespace weir::admin
