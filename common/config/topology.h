// What the configuration says about the servers' roles and the watchdog's members.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::config {

inline bool follows_patroni(const Config& config) {
  return !config.patroni_urls.empty();
}
// Whether discovery can also run is up to discovery_mode().
inline bool wants_discovery(const Config& config) {
  return config.backend_discovery != "off" || follows_patroni(config);
}

// The number of nodes, without the gaps in their numbering.
int configured_nodes(const Config& config);

// Streaming replication, with a user that can tell the primary from the standbys.
bool knows_roles(const Config& config);

// A script of the operator replaces a lost primary.
bool has_failover_command(const Config& config);
// That script runs without an operator. A file of Pgpool-II can turn off all that would start it.
bool fails_over_by_command(const Config& config);
// pgweir itself chooses and promotes a standby.
bool promotes_standbys(const Config& config);
// After a failover, pgweir points the standbys to the new primary.
bool repoints_standbys(const Config& config);
// The file has standbys, and does not say who replaces a lost primary.
bool lacks_promotion_choice(const Config& config);
// synchronous_mode is on only because of auto_promote.
bool implies_synchronous_mode(const Config& config);

// backend_siteN by node. Empty if all nodes are in one site.
std::vector<std::string> sites_of(const Config& config);

// How long the addresses of a server's host name are used before it is resolved again.
std::chrono::seconds server_name_ttl(const Config& config);

// The number in the file pgpool_node_id, of which TEXT is the content. An error if there is no such
// pgweir in CONFIG.
Result<int> own_id(std::string_view text, const Config& config);

// The parent, before it forks: this pgweir's number, of the file pgpool_node_id beside the
// configuration.
Result<int> read_own_id(const Config& config);

// Two members with their own etcd, whose VIP the primary can arbitrate.
bool is_pair(const Config& config);

// CONFIG has a pgweir of that number.
bool is_listed(int id, const Config& config);

} // namespace weir::config
