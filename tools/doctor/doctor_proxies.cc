#include "tools/doctor/doctor_proxies.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sql_literal.h"
#include "common/config/tenants.h"
#include "common/ledger/listener_budget.h"
#include "health/check_queries.h"
#include "health/probe.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {
namespace {

// Each proxy keeps one connection for its health checks, which its last query identifies. The
// addresses cover releases with other queries.
std::string count_query() {
  constexpr std::size_t kRecognizable = 60;
  const std::string details =
      health::check_sql(health::CheckQuery::SettingsVersion, {}).substr(0, kRecognizable);
  return fmt::format(
      "WITH sessions AS (SELECT *, coalesce(host(client_addr), 'local') AS machine, "
      "application_name = 'pgweir service' AS is_service FROM pg_stat_activity "
      "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()) "
      "SELECT greatest(count(DISTINCT machine), "
      "count(*) FILTER (WHERE right(query, length({0})) = {0} OR strpos(query, {1}) > 0)), "
      "(SELECT count(DISTINCT (usesysid, datid)) FROM sessions WHERE NOT is_service "
      "AND machine IN (SELECT machine FROM sessions WHERE is_service)) "
      "FROM sessions WHERE is_service",
      sql_literal(health::kRoleQuery), sql_literal(details));
}

} // namespace

Overcommit find_overcommit(const config::Config& config, const ProxyCount& seen, bool primary) {
  // Only the holder of a virtual IP has clients.
  const bool is_one_service = config.use_watchdog && !config.delegate_ip.empty();
  if (seen.proxies < 2 || config::shares_budget(config) || is_one_service) return {};
  const std::int32_t own = ledger::own_connections(config, primary, seen.slots, 0);
  const std::int32_t cap = config::budget_cap(config).value_or(config::kNoLimit);
  std::int64_t pooled = std::min(cap, std::max(seen.slots - own, 1));
  if (config.default_pool_size > 0)
    pooled = std::min(pooled, std::max(seen.pools, 1) *
                                  (config.default_pool_size + config.reserve_pool_size));
  const std::int64_t needed = seen.proxies * (pooled + own);
  if (needed <= seen.slots) return {};
  const std::int32_t part =
      seen.slots / seen.proxies - ledger::own_connections(config, true, seen.slots, 0);
  return {fmt::format("{} independent proxies are connected. With this file they could open {} "
                      "connections, and the server has {} slots",
                      seen.proxies, needed, seen.slots),
          fmt::format("{}, or share the budget with budget_coordination = etcd",
                      part > 0 ? fmt::format("set connection_budget = {} or less on each", part)
                               : "run fewer proxies, lower max_service_connections")};
}

void check_proxies(const config::Config& config, int node, const SetupConnection& server,
                   std::int32_t slots, bool primary) {
  const auto rows = server.rows(count_query());
  if (!rows) return DoctorReport::not_checked(node, "its other proxies", rows.error());
  const ProxyCount seen{slots, cell_number<int>(rows->at(0), 0), cell_number<int>(rows->at(0), 1)};
  const Overcommit found = find_overcommit(config, seen, primary);
  if (!found.cause.empty())
    DoctorReport::warn(fmt::format("node {}: {}", node, found.cause), found.fix);
}

} // namespace weir::tools
