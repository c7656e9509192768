#include "common/config/discovered.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"
#include "common/config/database_route.h"
#include "common/config/indexed.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"

namespace weir::config {
namespace {

std::string without_control_characters(std::string_view text) {
  std::string plain(text);
  std::erase_if(plain, [](unsigned char c) { return c < ' '; });
  return plain;
}

std::optional<ServerAddress> stored_server(std::string_view host, std::string_view port_text) {
  constexpr std::size_t kLongestHost = 255;
  const auto port = parse_number<std::uint16_t>(port_text);
  const bool is_host =
      !host.empty() && host.size() <= kLongestHost && without_control_characters(host) == host;
  if (!is_host || !port || *port == 0) return std::nullopt;
  return ServerAddress{std::string(host), *port};
}

bool is_in_file(const BackendConfig& node) {
  return node.is_configured() && !node.discovered;
}

bool configures_server(const Config& config, const ServerAddress& server) {
  return std::ranges::any_of(config.backends, [&](const BackendConfig& node) {
    return is_in_file(node) && node.hostname == server.host && node.port == server.port;
  });
}

bool configures_number(const Config& config, int id) {
  return id < std::ssize(config.backends) &&
         is_in_file(config.backends[static_cast<std::size_t>(id)]);
}

std::optional<ServerAddress> server_of_entry(const Config& config, const std::string& name) {
  const std::optional<DatabaseRoute> route = database_route(config, name);
  if (!route || route->hosts.size() != 1) return std::nullopt;
  return ServerAddress{route->hosts.front(), route->port};
}

void route_entries(Config& config, const std::set<ServerAddress>& servers) {
  for (auto& [name, line] : config.settings.databases.edit()) {
    // An entry without a host uses the local socket, and discovered nodes must not change that.
    if (!line.host && !has_nodes(config)) line.host = "";
    const std::optional<ServerAddress> server = server_of_entry(config, name);
    if (!server || !servers.contains(*server)) continue;
    line.host.reset();
    line.port.reset();
  }
}

void apply_discovery_defaults(Config& config) {
  // A pgbouncer.ini has no monitoring role, but it often has one for auth_query.
  if (config.sr_check_user.empty() && config.health_check_user.empty()) {
    config.sr_check_user = config.auth_user;
    if (!config.auth_dbname.empty() && !config.sources.contains("sr_check_database"))
      config.sr_check_database = config.auth_dbname;
  }
  // No backend_weightN can keep reads away from a primary that was discovered.
  if (std::ranges::none_of(config.backends, is_in_file) &&
      !config.sources.contains("primary_weight"))
    config.primary_weight = 0;
}

} // namespace

std::string ServerAddress::text() const {
  return fmt::format("{}:{}", host, port);
}

DiscoveryMode discovery_mode(const Config& config) {
  if (!wants_discovery(config) || config.backend_clustering_mode != "streaming_replication" ||
      config.use_watchdog || shares_budget(config))
    return DiscoveryMode::Off;
  if (config.backend_discovery == "off") return DiscoveryMode::Patroni;
  return config.backend_discovery == "dns" ? DiscoveryMode::Dns : DiscoveryMode::Replication;
}

std::string discovered_text(const Discovered& discovered) {
  std::string text;
  if (discovered.system != 0) text = fmt::format("system\t{}\n", discovered.system);
  for (const auto& [id, node] : discovered.nodes) {
    text += fmt::format("node\t{}\t{}\t{}\t{}", id, node.server.host, node.server.port,
                        without_control_characters(node.application_name));
    if (!node.api_url.empty()) text += '\t' + without_control_characters(node.api_url);
    text += '\n';
  }
  for (const ServerAddress& server : discovered.entry_servers)
    text += fmt::format("entry\t{}\t{}\n", server.host, server.port);
  return text;
}

Discovered parse_discovered(std::string_view text) {
  Discovered discovered;
  for (const std::string_view line : text_lines(text)) {
    const std::vector<std::string_view> fields = split_fields(line, '\t');
    if (fields[0] == "system" && fields.size() >= 2) {
      discovered.system = parse_number<std::uint64_t>(fields[1]).value_or(0);
    } else if (fields[0] == "entry" && fields.size() >= 3) {
      if (const auto server = stored_server(fields[1], fields[2]))
        discovered.entry_servers.insert(*server);
    } else if (fields[0] == "node" && fields.size() >= 5) {
      const auto id = parse_number<std::uint8_t>(fields[1]);
      const auto server = stored_server(fields[2], fields[3]);
      if (id && *id < kNodeNumbers && server)
        discovered.nodes[*id] = {*server, without_control_characters(fields[4]),
                                 without_control_characters(fields.size() > 5 ? fields[5] : "")};
    }
  }
  return discovered;
}

std::set<ServerAddress> entry_servers(const Config& config) {
  std::set<ServerAddress> servers;
  if (config.dialect != Dialect::PgBouncer) return servers;
  for (const auto& [name, line] : config.settings.databases) {
    if (const auto server = server_of_entry(config, name)) servers.insert(*server);
  }
  return servers;
}

int node_number(const Config& config, const ServerAddress& server) {
  const auto node = std::ranges::find_if(config.backends, [&](const BackendConfig& one) {
    return one.hostname == server.host && one.port == server.port;
  });
  return node != config.backends.end() ? static_cast<int>(node - config.backends.begin()) : -1;
}

std::optional<int> free_node_number(const Config& config, const Discovered& discovered,
                                    std::optional<int> preferred) {
  const auto is_free = [&](int id) {
    return !configures_number(config, id) && !discovered.nodes.contains(id);
  };
  if (preferred && is_free(*preferred)) return preferred;
  // A gap among the configured nodes is used last, because scripts may still name that number.
  int first = kNodeNumbers;
  while (first > 0 && !configures_number(config, first - 1)) --first;
  for (int step = 0; step < kNodeNumbers; ++step) {
    if (const int id = (first + step) % kNodeNumbers; is_free(id)) return id;
  }
  return std::nullopt;
}

Discovered fit_discovered(const Discovered& discovered, const Config& loaded) {
  if (discovery_mode(loaded) == DiscoveryMode::Off) return {};
  Discovered fitted{discovered.system, {}, {}};
  for (const ServerAddress& server : entry_servers(loaded)) {
    if (discovered.entry_servers.contains(server)) fitted.entry_servers.insert(server);
  }
  const bool entries_have_moved = !discovered.entry_servers.empty() && fitted.entry_servers.empty();
  if (entries_have_moved && !has_nodes(loaded)) return {};

  std::vector<DiscoveredNode> displaced;
  for (const auto& [id, node] : discovered.nodes) {
    if (configures_server(loaded, node.server)) continue;
    if (configures_number(loaded, id)) {
      displaced.push_back(node);
    } else {
      fitted.nodes[id] = node;
    }
  }
  for (const DiscoveredNode& node : displaced) {
    if (const auto id = free_node_number(loaded, fitted, std::nullopt)) fitted.nodes[*id] = node;
  }
  if (fitted.nodes.empty() && !has_nodes(loaded)) return {};
  return fitted;
}

bool replaces_all_nodes(const Config& running, const Config& loaded) {
  const auto remains = [&](const BackendConfig& node) {
    return node.is_configured() &&
           configures_server(loaded, {node.hostname, static_cast<int>(node.port)});
  };
  return std::ranges::any_of(running.backends, is_in_file) &&
         std::ranges::none_of(running.backends, remains);
}

BackendConfig discovered_backend(const Config& config, const ServerAddress& server) {
  BackendConfig node;
  node.hostname = server.host;
  node.port = server.port;
  node.weight = config.backend_discovery_weight;
  node.promote_priority = config.backend_discovery_promote ? 1 : 0;
  node.discovered = true;
  copy_per_node_settings(config, node);
  return node;
}

Config with_discovered(Config loaded, const Discovered& discovered) {
  if (discovery_mode(loaded) == DiscoveryMode::Off) return loaded;
  apply_discovery_defaults(loaded);
  if (loaded.dialect == Dialect::PgBouncer) route_entries(loaded, discovered.entry_servers);
  for (const auto& [id, node] : discovered.nodes) {
    const auto index = static_cast<std::size_t>(id);
    if (loaded.backends.size() <= index) loaded.backends.resize(index + 1);
    loaded.backends[index] = discovered_backend(loaded, node.server);
    loaded.backends[index].application_name = node.application_name;
  }
  return loaded;
}

} // namespace weir::config
