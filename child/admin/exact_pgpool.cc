// Pgpool-II's half of exact_show.h.
#include <algorithm>
#include <utility>

#include "child/admin/exact_show.h"
#include "child/admin/projection.h"

namespace weir::admin {
namespace {

struct PgpoolResult {
  ShowCommand command;
  std::string_view columns; // empty: pgweir adds none
};

constexpr PgpoolResult kPgpoolResults[] = {
    {ShowCommand::Nodes,
     "node_id hostname port status pg_status lb_weight role pg_role select_cnt load_balance_node "
     "replication_delay replication_state replication_sync_state last_status_change"},
    {ShowCommand::Processes, "pool_pid start_time client_connection_count database username "
                             "backend_connection_time pool_counter status"},
    {ShowCommand::Pools, {}},
    {ShowCommand::Status, {}},
    {ShowCommand::BackendStats, {}},
    {ShowCommand::HealthCheckStats, {}},
    {ShowCommand::Version, {}},
    {ShowCommand::Cache, {}}};

} // namespace

ShowForm pgpool_form(const config::Config& config, std::string_view database) {
  return config.exact_show_columns && database != "pgweir" ? ShowForm::Exact : ShowForm::Extended;
}

Rowset as_pgpool_result(ShowCommand command, Rowset extended) {
  const auto* exact = std::ranges::find(kPgpoolResults, command, &PgpoolResult::command);
  if (exact == std::end(kPgpoolResults)) return extended;
  Rowset result =
      exact->columns.empty() ? std::move(extended) : project(std::move(extended), exact->columns);
  // Pgpool-II returns numbers as text too.
  for (Column& column : result.columns) column.type = kText;
  return result;
}

} // namespace weir::admin
