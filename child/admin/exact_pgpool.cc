// Pgpool-II's half of exact_show.h.
#include <algorithm>
#include <utility>

#include "child/admin/exact_show.h"
#include "child/admin/projection.h"

namespace weir::admin {
namespace {

struct PgpoolResult {
  ShowCommand command;
  std::string_view first_addition; // pgweir's columns begin with it; empty if there are none
};

constexpr PgpoolResult kPgpoolResults[] = {
    {ShowCommand::Nodes, "reason"},  {ShowCommand::Processes, "clients"},
    {ShowCommand::Pools, {}},        {ShowCommand::Status, {}},
    {ShowCommand::BackendStats, {}}, {ShowCommand::HealthCheckStats, {}},
    {ShowCommand::Version, {}},      {ShowCommand::Cache, {}}};

} // namespace

ShowForm pgpool_form(const config::Config& config, std::string_view database) {
  return config.exact_show_columns && database != "pgweir" ? ShowForm::Exact : ShowForm::Extended;
}

Rowset as_pgpool_result(ShowCommand command, Rowset extended) {
  const auto* exact = std::ranges::find(kPgpoolResults, command, &PgpoolResult::command);
  if (exact == std::end(kPgpoolResults)) return extended;
  const std::vector<std::string> names = names_before(extended, exact->first_addition);
  Rowset result = project(std::move(extended), names);
  // Pgpool-II returns numbers as text too.
  for (Column& column : result.columns) column.type = kText;
  return result;
}

} // namespace weir::admin
