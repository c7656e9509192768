// Where the connections for a client's database name go, by the [databases] section. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"

namespace weir::config {

struct DatabaseRoute {
  std::string dbname;             // on the server
  std::vector<std::string> hosts; // empty: the backend nodes serve it
  int port = 0;
  HostOrder order = HostOrder::RoundRobin;
  std::optional<std::string> user; // forced on all clients
  std::optional<std::string> password;
  SettingPairs startup;   // parameters for the server's startup packet
  bool automatic = false; // it matches the entry "*"

  // Its own servers, without read/write splitting, health checks or failover.
  bool direct() const { return !hosts.empty(); }
  // Changes when open connections no longer match the route. Equal in all processes.
  std::uint64_t fingerprint() const;
  // The name under which facts about its tables and functions are cached. Aliases share it.
  std::string catalog_name() const;
};

// Nothing if there is no such database.
std::optional<DatabaseRoute> database_route(const Config& config, std::string_view name);

bool has_nodes(const Config& config);
// The node with the route's only host and port, or -1.
int node_of_route(const Config& config, const DatabaseRoute& route);

} // namespace weir::config
