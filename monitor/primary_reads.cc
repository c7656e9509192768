#include "monitor/primary_reads.h"

#include <algorithm>

#include "common/admin/route_reasons.h"

namespace weir::monitor {
namespace {

// Reasons that say a statement had to run on the primary, whatever the operator does.
bool is_write_reason(std::string_view name) {
  constexpr std::array<std::string_view, 9> kNames = {
      "Write",     "Ddl",        "Utility",      "TransactionControl", "SessionChange",
      "CopyOther", "SelectInto", "ModifyingCte", "NothingToRun"};
  return std::ranges::find(kNames, name) != kNames.end();
}

} // namespace

std::vector<PrimaryReads> primary_reads(const Snapshot& now) {
  std::vector<PrimaryReads> rows;
  for (std::size_t i = 0; i < std::size(admin::kRouteReasons); ++i) {
    PrimaryReads row{admin::kRouteReasons[i].name, admin::kRouteReasons[i].text};
    for (const NodeState& node : now.nodes) row.count += node.totals.as_primary[i];
    if (row.count > 0 && !is_write_reason(row.reason)) rows.push_back(row);
  }
  return rows;
}

} // namespace weir::monitor
