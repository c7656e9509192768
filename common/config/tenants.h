// The [tenants] section, and whether the connection budget is planned or shared. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/config/effective.h"

namespace weir::config {

// A name in LoadRequest::console that starts with this changes the keys of that tenant.
inline constexpr std::string_view kTenantPrefix = "[tenants] ";

struct TenantPolicy {
  std::int32_t guarantee = 0;
  std::int32_t limit = kNoLimit;
  std::int32_t weight = 1;
  bool operator==(const TenantPolicy&) const = default;
};

// Fills `tenant_names`. Returns the names of two tenants that match the same pool, if there are
// any.
std::optional<std::pair<std::string, std::string>> index_tenants(SectionTables& tables);

// The name of the pool's line, or else "user/database".
std::string tenant_of(const Config& config, std::string_view database, std::string_view user);
// The defaults for a name without a line.
TenantPolicy tenant_policy(const Config& config, std::string_view name);

// Several proxies share the budget through etcd.
inline bool shares_budget(const Config& config) {
  return config.budget_coordination == "etcd";
}
// Pools open connections only within the plan of the budget process.
inline bool plans_budget(const Config& config) {
  return shares_budget(config) || !config.settings.tenants.empty();
}
// connection_budget as a number; kNoLimit for auto. Nothing if the text is neither.
std::optional<std::int32_t> budget_cap(const Config& config);

} // namespace weir::config
