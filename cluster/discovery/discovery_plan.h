// Decides which servers become nodes, and which discovered nodes are removed.
// See doc/reference/discovery.md.
// Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/config/discovered.h"
#include "common/shmem/observations.h"

namespace weir::cluster {

// How long a node must be missing, while the primary and the source work, before it is removed.
inline constexpr std::chrono::seconds kRemovalDelay{20};

// What a server has reported about itself.
struct ServerIdentity {
  std::uint64_t system = 0;
  std::int64_t started_at = 0; // of the postmaster; it identifies a server under any address
  bool standby = false;
  bool delayed = false;     // recovery_min_apply_delay is set
  bool has_senders = false; // it has rows in pg_stat_replication
};

// A server that may belong to the cluster.
struct DiscoveryCandidate {
  enum class Origin : std::uint8_t { Entry, Source }; // [databases], or the discovery mode's source
  config::ServerAddress server;
  Origin origin = Origin::Source;
  std::string application_name{};
  std::optional<ServerIdentity> identity{};
  std::string api_url{}; // of a Patroni member
};

struct DiscoveryFacts {
  const config::Config& config;
  const shmem::NodeView& view;
  const std::vector<shmem::Observation>& seen; // one for each node of `view`
  std::vector<DiscoveryCandidate> candidates;  // entries first
  bool source_works = false; // if not, a server that is not a candidate may still exist
  Monotonic now;
};

// What one plan passes to the next. It is not stored.
struct DiscoveryMemory {
  std::map<config::ServerAddress, Monotonic> missing_since;
  std::map<int, config::ServerAddress> removed; // by the number that the server had
  std::optional<Monotonic> silent_since;        // no node of the cluster has answered since
  std::set<std::string> members; // the configured servers that were seen in the cluster
};

struct DiscoveryPlan {
  config::Discovered discovered;
  DiscoveryMemory memory;
  std::vector<std::string> changes;
  std::vector<std::string> problems; // repeated in each plan while they last
};

DiscoveryPlan plan_discovery(const config::Discovered& discovered, const DiscoveryMemory& memory,
                             const DiscoveryFacts& facts);

// The node that has this host, as its name or its address, and this port; -1 if there is none.
int node_at(const shmem::NodeView& view, const config::ServerAddress& server);
inline bool is_node_address(const shmem::NodeView& view, const config::ServerAddress& server) {
  return node_at(view, server) >= 0;
}
// The node that always leads to the server with this identity; -1 if there is none.
int node_with(const std::vector<shmem::Observation>& seen, const ServerIdentity& identity);
inline bool is_node_identity(const std::vector<shmem::Observation>& seen,
                             const ServerIdentity& identity) {
  return node_with(seen, identity) >= 0;
}

// The port at the end of an application_name such as "replica:5433".
std::optional<int> port_in_application_name(std::string_view name);

// What the node table may use of the observation of a discovered node. Unless the server has the
// system identifier `system`, the node is unusable and has no role.
shmem::Observation screen_discovered(shmem::Observation seen, std::uint64_t system);

} // namespace weir::cluster
