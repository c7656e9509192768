// What backend_discovery has found, and how it extends a configuration. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/config/config.h"

namespace weir::config {

inline constexpr int kNodeNumbers = 128;

struct ServerAddress {
  std::string host;
  int port = 0;

  std::string text() const;
  auto operator<=>(const ServerAddress&) const = default;
};

struct DiscoveredNode {
  ServerAddress server;
  std::string application_name{};
  std::string api_url{}; // of its Patroni, which can answer when those of patroni_urls are gone
  bool operator==(const DiscoveredNode&) const = default;
};

struct Discovered {
  std::uint64_t system = 0;            // the cluster's system identifier; 0: unknown
  std::map<int, DiscoveredNode> nodes; // by node number
  // [databases] entries with these servers use the nodes, because the server was the primary.
  std::set<ServerAddress> entry_servers;
  bool operator==(const Discovered&) const = default;
};

enum class DiscoveryMode : std::uint8_t { Off, Replication, Dns, Patroni };
// Off unless the nodes use streaming replication. Also off if other proxies rely on the same node
// numbers: with use_watchdog or a shared budget.
DiscoveryMode discovery_mode(const Config& config);

// One record per line, with fields separated by tabs. The reader accepts any bytes, and skips the
// lines that it does not understand.
std::string discovered_text(const Discovered& discovered);
Discovered parse_discovered(std::string_view text);

// The servers of the entries of a pgbouncer.ini that name exactly one server.
std::set<ServerAddress> entry_servers(const Config& config);

// The number of the node with exactly this host name and port; -1 if there is none.
int node_number(const Config& config, const ServerAddress& server);

// A number that neither `config` nor `discovered` uses: `preferred` if possible, then the lowest
// one above the configured nodes, then any. Nothing if all are in use.
std::optional<int> free_node_number(const Config& config, const Discovered& discovered,
                                    std::optional<int> preferred);

// What remains of `discovered` under a newly loaded configuration. A node that is configured now
// is dropped, and one whose number is configured now gets another number.
Discovered fit_discovered(const Discovered& discovered, const Config& loaded);
// Whether a reload has replaced all configured nodes, so that they may be another cluster.
bool replaces_all_nodes(const Config& running, const Config& loaded);

// Adds the nodes, routes the entries to them, and applies the defaults that discovery implies.
// `discovered` must be a result of fit_discovered().
Config with_discovered(Config loaded, const Discovered& discovered);

// The settings of any discovered node at `server`.
BackendConfig discovered_backend(const Config& config, const ServerAddress& server);

} // namespace weir::config
