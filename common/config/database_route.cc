#include "common/config/database_route.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/catalog_name.h"
#include "common/config/discovered.h"
#include "common/config/effective.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr int kDefaultServerPort = 5432;

std::string server_text(const DatabaseRoute& route) {
  std::string text = fmt::format("{}\n{}", route.dbname, route.port);
  for (const std::string& host : route.hosts) text += '\n' + host;
  return text;
}

// Discovery can find all servers without a node to start from.
bool lists_servers(const Config& config) {
  const DiscoveryMode mode = discovery_mode(config);
  return mode == DiscoveryMode::Patroni ||
         (mode == DiscoveryMode::Dns && !config.backend_discovery_host.empty());
}

} // namespace

std::uint64_t DatabaseRoute::fingerprint() const {
  std::string text = server_text(*this);
  for (const auto& [name, value] : startup) text += fmt::format("\n{}={}", name, value);
  return std::hash<std::string>()(text);
}

std::string DatabaseRoute::catalog_name() const {
  return direct() ? catalog_on_host(std::hash<std::string>()(server_text(*this)), dbname) : dbname;
}

bool has_nodes(const Config& config) {
  // The entries of a pgbouncer.ini keep their own servers until nodes have been discovered.
  const bool may_await_nodes = config.dialect == Dialect::Native && lists_servers(config);
  return may_await_nodes || std::ranges::any_of(config.backends, &BackendConfig::is_configured);
}

std::optional<DatabaseRoute> database_route(const Config& config, std::string_view name) {
  const bool nodes = has_nodes(config);
  const SectionSettings* line = database_settings(config, name);
  DatabaseRoute route;
  route.dbname = name;
  if (line == nullptr) {
    // A PgBouncer user relies on [databases] to hide the others, also after adding nodes.
    const bool listed_only =
        config.dialect == Dialect::PgBouncer && !config.settings.databases.empty();
    return nodes && !listed_only ? std::optional(route) : std::nullopt;
  }
  route.dbname = line->dbname.value_or(route.dbname);
  route.hosts = split_list(line->host.value_or(""), ',');
  if (!route.direct() && (!nodes || line->host))
    route.hosts = {config.unix_socket_directories.empty() ? "/tmp"
                                                          : config.unix_socket_directories[0]};
  if (route.direct()) route.port = static_cast<int>(line->port.value_or(kDefaultServerPort));
  route.order = line->load_balance_hosts.value_or(HostOrder::RoundRobin);
  route.user = line->user;
  route.password = line->password;
  route.automatic = !config.settings.databases.contains(name);
  for (const auto& [parameter, value] :
       {std::pair("client_encoding", &line->client_encoding),
        std::pair("DateStyle", &line->datestyle), std::pair("TimeZone", &line->timezone),
        std::pair("application_name", &line->application_name)}) {
    if (*value) route.startup.emplace_back(parameter, **value);
  }
  return route;
}

int node_of_route(const Config& config, const DatabaseRoute& route) {
  return route.hosts.size() == 1 ? node_number(config, {route.hosts[0], route.port}) : -1;
}

} // namespace weir::config
