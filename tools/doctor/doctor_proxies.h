// Warns if the independent proxies that are connected to a server could fill it.
#pragma once

#include <cstdint>
#include <string>

#include "common/config/config.h"
#include "tools/setup_connection.h"

namespace weir::tools {

// One server, as pg_stat_activity shows it.
struct ProxyCount {
  std::int32_t slots = 0;   // max_connections, less the reserved ones
  std::int32_t proxies = 0; // that have a service connection there
  std::int32_t pools = 0;   // pairs of user and database among the connections from their machines
};

struct Overcommit {
  std::string cause; // empty if the proxies fit
  std::string fix;
};

// Assumes that all proxies have this configuration. Pure.
Overcommit find_overcommit(const config::Config& config, const ProxyCount& seen, bool primary);

void check_proxies(const config::Config& config, int node, const SetupConnection& server,
                   std::int32_t slots, bool primary);

} // namespace weir::tools
