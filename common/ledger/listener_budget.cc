#include "common/ledger/listener_budget.h"

#include <algorithm>

#include "common/config/tenants.h"

namespace weir::ledger {
namespace {

std::int32_t wanted_listener_reserve(const config::Config& config) {
  return config.shared_listen ? static_cast<std::int32_t>(config.num_init_children) : 0;
}

std::int32_t other_service_connections(const config::Config& config) {
  return service_connections(config, true) - wanted_listener_reserve(config);
}

} // namespace

bool listeners_fit(const config::Config& config, std::int32_t slots, std::int32_t leased,
                   std::int32_t listeners) {
  const std::int32_t offered = slots - other_service_connections(config);
  return listeners <= offered / 2 && leased + listeners <= offered;
}

std::int32_t own_connections(const config::Config& config, bool primary, std::int32_t slots,
                             std::int32_t listeners) {
  if (!primary) return service_connections(config, false);
  const std::int32_t others = other_service_connections(config);
  const std::int32_t reserve = std::min(wanted_listener_reserve(config), (slots - others) / 2);
  return others + std::max(reserve, listeners);
}

std::int32_t node_budget(const config::Config& config, const shmem::Observation& seen, bool primary,
                         std::int32_t listeners) {
  const std::int32_t own =
      own_connections(config, primary, seen.max_connections - seen.reserved_connections, listeners);
  return std::min(node_ceiling(seen.max_connections, seen.reserved_connections, 0, own),
                  config::budget_cap(config).value_or(kNoLimit));
}

} // namespace weir::ledger
