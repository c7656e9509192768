// SHOW BUDGET and SHOW TENANTS.
#include <set>

#include "child/admin/console_tables.h"
#include "common/config/tenants.h"

namespace weir::admin {
namespace {

std::optional<std::string> count_cell(std::int32_t count) {
  return count != config::kNoLimit ? number_or_null(count) : std::nullopt;
}

Row tenant_row(const config::Config& config, const std::string& name,
               const shmem::TenantStatus& status) {
  const config::TenantPolicy policy = config::tenant_policy(config, name);
  return {name,
          count_cell(status.node),
          count_cell(policy.guarantee),
          count_cell(policy.limit),
          count_cell(policy.weight),
          count_cell(status.demand),
          count_cell(status.granted),
          count_cell(status.used)};
}

} // namespace

Rowset show_budget(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"node", kInt4},    {"budget", kInt4},  {"other_clients", kInt4},
                 {"proxies", kInt4}, {"claimed", kInt4}, {"granted", kInt4},
                 {"used", kInt4},    {"demand", kInt4},  {"coordination"}};
  if (view.budget == nullptr) return out;
  for (const shmem::NodeBudget& one : view.budget->node_rows())
    out.add(count_cell(one.node), count_cell(one.budget), count_cell(one.other_clients),
            count_cell(one.proxies), count_cell(one.claimed), count_cell(one.granted),
            count_cell(one.used), count_cell(one.demand), view.budget->coordination.view());
  return out;
}

Rowset show_tenants(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"tenant"},        {"node", kInt4},   {"guarantee", kInt4}, {"limit", kInt4},
                 {"weight", kInt4}, {"demand", kInt4}, {"granted", kInt4},   {"used", kInt4}};
  if (view.budget == nullptr) return out;
  std::set<std::string> active;
  for (const shmem::TenantStatus& one : view.budget->tenant_rows())
    out.rows.push_back(tenant_row(*view.config, *active.emplace(one.name.view()).first, one));
  for (const auto& [name, line] : view.config->settings.tenants) {
    if (!active.contains(name))
      out.rows.push_back(tenant_row(*view.config, name, {{}, -1, 0, 0, 0}));
  }
  return out;
}

} // namespace weir::admin
