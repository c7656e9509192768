// SHOW POOLS, SHOW LEASES and SHOW LIMITS.
#include <fmt/format.h>

#include "child/admin/console_tables.h"
#include "common/config/section_settings.h"

namespace weir::admin {
namespace {

config::EffectivePool limits_of(const ConsoleView& view, std::string_view database,
                                std::string_view user) {
  return config::effective_pool(*view.config, database, user,
                                select_overrides(view.overrides, database, user));
}

bool is_blocked(const config::EffectivePool& pool) {
  return pool.pool_size == 0 || pool.max_db_connections == 0 || pool.max_user_connections == 0;
}

// Server connections of USER in DATABASE: as the ledger counts them, over all nodes.
std::int32_t leased(const ConsoleView& view, std::string_view database, std::string_view user) {
  std::int32_t sum = 0;
  for (const ledger::PoolRow& row : view.leases) {
    if (row.database == database && row.user == user) sum += row.leased;
  }
  return sum;
}

// "0:3 1:2": connections by node.
std::string by_node(const ConsoleView& view, std::string_view database, std::string_view user) {
  std::string text;
  for (const ledger::PoolRow& row : view.leases) {
    if (row.database == database && row.user == user && row.leased > 0)
      text += fmt::format("{}{}:{}", text.empty() ? "" : " ",
                          row.node == shmem::kDirectNode ? "direct" : std::to_string(row.node),
                          row.leased);
  }
  return text;
}

std::vector<Column> console_pools_columns() {
  std::vector<Column> columns{{"database"}, {"user"}};
  for (const char* name :
       {"cl_active", "cl_waiting", "cl_active_cancel_req", "cl_waiting_cancel_req", "sv_active",
        "sv_active_cancel", "sv_being_canceled", "sv_idle", "sv_used", "sv_tested", "sv_login",
        "maxwait", "maxwait_us"}) {
    columns.push_back({name, kInt4});
  }
  columns.push_back({"pool_mode"});
  columns.push_back({"load_balance_hosts"});
  columns.push_back({"sv_closing", kInt4});
  columns.push_back({"leased", kInt4});
  columns.push_back({"leased_by_node"});
  for (const char* name : {"pool_size", "min_pool_size", "reserve_pool_size", "blocked"})
    columns.push_back({name, kInt4});
  return columns;
}

} // namespace

std::optional<std::string> host_order(const config::Config& config, std::string_view database) {
  const config::SectionSettings* line = config::database_settings(config, database);
  if (line == nullptr || !line->load_balance_hosts) return std::nullopt;
  return *line->load_balance_hosts == config::HostOrder::Disable ? "disable" : "round-robin";
}

Rowset show_routes(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"database"}, {"user"}, {"route"}, {"standby_fallback"}};
  for (const PoolFacts& pool : view.census.pools) {
    if (is_console(pool.database)) continue;
    const config::EffectiveClient client =
        config::effective_client(*view.config, pool.database, pool.user);
    out.add(pool.database, pool.user, config::enum_word(client.route),
            client.standby_fallback ? "on" : "off");
  }
  return out;
}

Rowset show_console_pools(const ConsoleView& view) {
  Rowset out{console_pools_columns(), {}};
  for (const PoolFacts& pool : view.census.pools) {
    const bool console = is_console(pool.database);
    const config::EffectivePool limits = limits_of(view, pool.database, pool.user);
    using enum PoolCount;
    out.add(pool.database, pool.user, pool.of(ClActive), pool.of(ClWaiting),
            pool.of(ClActiveCancelReq), pool.of(ClWaitingCancelReq), pool.of(SvActive),
            pool.of(SvActiveCancel), pool.of(SvBeingCanceled), pool.of(SvIdle), pool.of(SvUsed),
            pool.of(SvTested), pool.of(SvLogin), pool.longest_wait_us / kMicroseconds,
            pool.longest_wait_us % kMicroseconds,
            config::enum_word(console ? config::PoolMode::Statement : limits.pool_mode),
            host_order(*view.config, pool.database), pool.of(SvClosing),
            leased(view, pool.database, pool.user), by_node(view, pool.database, pool.user),
            console ? 0 : shown_limit(limits.pool_size), console ? 0 : limits.min_pool_size,
            console ? 0 : shown_limit(limits.reserve_pool_size), !console && is_blocked(limits));
  }
  return out;
}

Rowset show_leases(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"database"},
                 {"user"},
                 {"node", kInt4},
                 {"leased", kInt4},
                 {"waiting_children", kInt4},
                 {"pool_size", kInt4},
                 {"reserve_pool_size", kInt4},
                 {"max_db_connections", kInt4},
                 {"max_user_connections", kInt4},
                 {"blocked", kInt4}};
  for (const ledger::PoolRow& pool : view.leases) {
    const config::EffectivePool limits = limits_of(view, pool.database, pool.user);
    out.add(pool.database, pool.user,
            number_or_null(pool.node == shmem::kDirectNode ? -1 : pool.node), pool.leased,
            pool.waiting, shown_limit(limits.pool_size), shown_limit(limits.reserve_pool_size),
            shown_limit(limits.max_db_connections), shown_limit(limits.max_user_connections),
            is_blocked(limits));
  }
  return out;
}

Rowset show_limits(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"object"},
                 {"user"},
                 {"database"},
                 {"pool_size", kInt4},
                 {"min_pool_size", kInt4},
                 {"reserve_pool_size", kInt4},
                 {"max_connections", kInt4},
                 {"max_client_connections", kInt4}};
  for (const ledger::Override& one : view.overrides) {
    using Kind = ledger::OverrideKind;
    const bool pool = one.kind == Kind::Pool;
    const bool user = pool || one.kind == Kind::User;
    const bool database = pool || one.kind == Kind::Database;
    out.add(pool   ? "pool"
            : user ? "user"
                   : "database",
            user ? std::optional(one.user) : std::nullopt,
            database ? std::optional(one.database) : std::nullopt,
            number_or_null(one.limits.pool_size), number_or_null(one.limits.min_pool_size),
            number_or_null(one.limits.reserve_pool_size),
            number_or_null(one.limits.max_connections),
            number_or_null(one.limits.max_client_connections));
  }
  return out;
}

} // namespace weir::admin
