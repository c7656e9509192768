#include "child/admin/show.h"

namespace weir::admin {

std::vector<Column> show_columns(ShowCommand command) {
  switch (command) {
  case ShowCommand::Nodes: return nodes_columns();
  case ShowCommand::Processes: return processes_columns();
  case ShowCommand::Pools: return pools_columns();
  case ShowCommand::Status: return status_columns();
  case ShowCommand::BackendStats: return backend_stats_columns();
  case ShowCommand::HealthCheckStats: return health_check_columns();
  case ShowCommand::RouteStats: return route_stats_columns();
  case ShowCommand::Version: return version_columns();
  case ShowCommand::Watchdog: return watchdog_columns();
  case ShowCommand::Failover: return failover_columns();
  case ShowCommand::Cache: return cache_columns();
  }
  return {};
}

} // namespace weir::admin
