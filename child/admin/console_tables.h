// The tables that console_show.h hands out, one function each. A size that has no limit is
// shown as 0, as PgBouncer does; "blocked" is 1 where a limit set at run time lets nobody in.
#pragma once

#include <vector>

#include "child/admin/console_view.h"
#include "common/admin/rowset.h"

namespace weir::admin {

// console_sockets.cc: clients, or server connections.
Rowset show_sockets(const std::vector<SocketFacts>& sockets, bool clients);
// Both kinds, with PgBouncer's buffer columns. These are 0, because clients share a buffer.
Rowset show_all_sockets(const Census& census, bool only_active);
Rowset show_fds(const Census& census);

// console_show.cc: PgBouncer's parameters, under its names and in its notation.
Rowset show_pgbouncer_config(const config::Config& config);

// console_budget.cc
Rowset show_budget(const ConsoleView& view);
Rowset show_tenants(const ConsoleView& view);

// console_network.cc
Rowset show_peers(const config::Config& config);
Rowset show_peer_pools(const ConsoleView& view);
Rowset show_dns_hosts(const Census& census);
Rowset show_dns_zones();
Rowset show_mem(const Census& census);

// console_pools.cc
Rowset show_console_pools(const ConsoleView& view);
Rowset show_routes(const ConsoleView& view);
Rowset show_leases(const ConsoleView& view);
Rowset show_limits(const ConsoleView& view);

// console_objects.cc
Rowset show_databases(const ConsoleView& view);
Rowset show_users(const ConsoleView& view);
Rowset show_lists(const ConsoleView& view);

// console_stats.cc
enum class StatsPart { Both, Totals, Averages };
Rowset show_stats(const ConsoleView& view, StatsPart part);
Rowset show_totals(const ConsoleView& view);

// console_client_state.cc
Rowset show_client_state(const ConsoleView& view);

// console_activity.cc
Rowset show_activity(const ConsoleView& view);
Rowset show_statement_limits(const ConsoleView& view);

// console_pins.cc
Rowset show_pins(const ConsoleView& view);

// A limit as PgBouncer shows it.
inline std::int32_t shown_limit(std::int32_t limit) {
  return limit == config::kNoLimit ? 0 : limit;
}
// The load_balance_hosts of the database's own line.
std::optional<std::string> host_order(const config::Config& config, std::string_view database);

inline constexpr std::int64_t kMicroseconds = 1'000'000;

} // namespace weir::admin
