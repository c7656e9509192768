#include "parent/connection_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/config/tenants.h"
#include "common/ledger/lease_rules.h"
#include "common/ledger/listener_budget.h"

namespace weir::parent {

ConnectionReport connection_report(const config::Config& config, int id, bool primary,
                                   const shmem::Observation& seen) {
  const std::int32_t service =
      ledger::own_connections(config, primary, seen.max_connections - seen.reserved_connections, 0);
  const std::int32_t left = ledger::node_budget(config, seen, primary, 0);
  ConnectionReport report;
  report.text =
      fmt::format("node {} ({}:{}) allows {} connections: {} are reserved or in use by others, "
                  "{} are for pgweir's health checks and lookups, and {} are for clients",
                  id, seen.hostname.view(), seen.port, seen.max_connections,
                  seen.reserved_connections, service, left);
  if (config::shares_budget(config))
    report.text += ", less what other proxies and programs use (see SHOW BUDGET)";
  const std::int64_t wanted = config.num_init_children * config.max_pool;
  if (config.max_pool > 0 && wanted > left) {
    report.short_of = true;
    report.text += fmt::format("; num_init_children ({}) times max_pool ({}) is {} for "
                               "each database and user, so clients may have to wait",
                               config.num_init_children, config.max_pool, wanted);
  } else if (config.default_pool_size > left) {
    report.short_of = true;
    report.text += fmt::format("; default_pool_size is {}, so clients may have to wait",
                               config.default_pool_size);
  }
  return report;
}

void ConnectionReporter::look(const config::Config& config, shmem::Mapping& mapping,
                              const shmem::NodeView& view) {
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
    shmem::Observation seen;
    if (node.status != shmem::NodeStatus::Up || !mapping.observations().read(id, seen) ||
        seen.max_connections <= 0)
      continue;
    const bool primary = id == view.primary;
    // Others come and go all the time: that alone is no reason to say it again.
    std::string of =
        fmt::format("{}:{} {} {} {} {} {} {}", seen.hostname.view(), seen.port,
                    seen.max_connections, primary, config.num_init_children, config.max_pool,
                    config.default_pool_size, config.max_service_connections);
    std::string& said = said_[static_cast<std::size_t>(id)];
    if (said == of) continue;
    said = std::move(of);
    const ConnectionReport report = connection_report(config, id, primary, seen);
    log::print(report.short_of ? log::Level::Warning : log::Level::Log,
               {.client = {}, .database = {}, .user = {}, .application = {}, .node = id}, "{}",
               report.text);
  }
}

} // namespace weir::parent
