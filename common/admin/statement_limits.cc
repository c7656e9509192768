#include "common/admin/statement_limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "common/admin/console_tables.h"
#include "common/config/statement_limits.h"

namespace weir::admin {

std::vector<EffectiveLimit> effective_limits(const config::Config& config,
                                             const shmem::PoolerState& state) {
  std::map<std::uint64_t, EffectiveLimit> limits;
  for (const std::string& entry : config.statement_limits) {
    if (const auto limit = config::parse_statement_limit(entry))
      limits[limit->fingerprint] = {limit->fingerprint, limit->calls, false};
  }
  for (const shmem::StatementOverride& one : state.statement_limits) {
    if (one.fingerprint != 0) limits[one.fingerprint] = {one.fingerprint, one.calls, true};
  }
  std::vector<EffectiveLimit> sorted;
  sorted.reserve(limits.size());
  for (const auto& [fingerprint, limit] : limits) sorted.push_back(limit);
  return sorted;
}

std::vector<Column> statement_limits_columns() {
  return {{"fingerprint"}, {"limit", kInt4}, {"source"}, {"statement"}};
}

Rowset show_statement_limits(const ConsoleView& view) {
  Rowset out{statement_limits_columns(), {}};
  if (view.pooler == nullptr) return out;
  const std::vector<StatementSummary>& known = view.statements.statements;
  for (const EffectiveLimit& limit : effective_limits(*view.config, *view.pooler)) {
    const std::string fingerprint = fmt::format("{:016x}", limit.fingerprint);
    const auto statement = std::ranges::find(known, fingerprint, &StatementSummary::fingerprint);
    out.rows.push_back(Row{
        fingerprint, limit.calls >= 0 ? std::optional(std::to_string(limit.calls)) : std::nullopt,
        limit.from_console ? "console" : "configuration",
        statement != known.end() ? std::optional(statement->text) : std::nullopt});
  }
  return out;
}

} // namespace weir::admin
