#include "common/config/tenants.h"

#include <fmt/format.h>

#include "common/base/ascii.h"
#include "common/config/units.h"

namespace weir::config {

std::optional<std::pair<std::string, std::string>> index_tenants(SectionTables& tables) {
  auto& names = tables.tenant_names;
  names.clear();
  const std::string* of_any_user = nullptr;
  for (const auto& [name, line] : tables.tenants) {
    const auto [known, added] =
        names.try_emplace({line.user.value_or(""), line.database.value_or("")}, name);
    if (!added) return std::pair(known->second, name);
    if (known->first.first.empty()) of_any_user = &name;
  }
  for (const auto& [match, name] : names) {
    const auto& [user, database] = match;
    if (user.empty()) continue;
    if (database.empty() && of_any_user != nullptr) return std::pair(*of_any_user, name);
    for (const auto& wider : {std::pair(user, std::string()), std::pair(std::string(), database)}) {
      if (wider != match && names.contains(wider)) return std::pair(names.at(wider), name);
    }
  }
  return std::nullopt;
}

std::string tenant_of(const Config& config, std::string_view database, std::string_view user) {
  using Match = std::pair<std::string, std::string>;
  const auto& names = config.settings.tenant_names;
  for (const Match& match : {Match(user, database), Match(user, ""), Match("", database)}) {
    if (const auto found = names.find(match); found != names.end()) return found->second;
  }
  return fmt::format("{}/{}", user, database);
}

TenantPolicy tenant_policy(const Config& config, std::string_view name) {
  const auto found = config.settings.tenants.find(name);
  if (found == config.settings.tenants.end()) return {};
  const SectionSettings& line = found->second;
  return {static_cast<std::int32_t>(line.guarantee.value_or(0)),
          line.limit > 0 ? static_cast<std::int32_t>(*line.limit) : kNoLimit,
          static_cast<std::int32_t>(line.weight.value_or(1))};
}

std::optional<std::int32_t> budget_cap(const Config& config) {
  if (lower(config.connection_budget) == "auto") return kNoLimit;
  const auto number = parse_integer(config.connection_budget, "");
  if (!number || *number < 1 || *number >= kNoLimit) return std::nullopt;
  return static_cast<std::int32_t>(*number);
}

} // namespace weir::config
