#include "child/admin/show.h"

namespace weir::admin {

std::vector<Column> show_columns(ShowCommand command) {
  // No result has columns that depend on its rows, so an empty installation shows them all.
  static const config::Config kConfig{};
  static const shmem::NodeView kNodes{};
  switch (command) {
  case ShowCommand::Nodes: return show_nodes(kNodes, {}, -1, true).columns;
  case ShowCommand::Processes: return show_processes({}).columns;
  case ShowCommand::Pools: return show_pools({}).columns;
  case ShowCommand::Status: return show_status({}).columns;
  case ShowCommand::BackendStats: return show_backend_stats(kNodes, {}, true).columns;
  case ShowCommand::HealthCheckStats: return show_health_checks(kNodes, {}, true).columns;
  case ShowCommand::RouteStats: return show_route_stats(kNodes, {}, {}, true).columns;
  case ShowCommand::Version: return show_version().columns;
  case ShowCommand::Watchdog: return show_watchdog(kConfig, {}).columns;
  case ShowCommand::Failover: return show_failover({}).columns;
  case ShowCommand::Cache: return show_cache(kConfig, {}).columns;
  }
  return {};
}

} // namespace weir::admin
