// Runs discovery in the parent: gathers the facts, applies plan_discovery(), logs, and
// keeps the result in the file discovered_nodes in work_dir.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/discovery/discovery_plan.h"
#include "cluster/discovery/discovery_probes.h"
#include "cluster/discovery/discovery_sources.h"
#include "cluster/nodes/node_table_writer.h"
#include "cluster/patroni/patroni_watch.h"

namespace weir::cluster {

// Owns the discovered nodes, because they are part of the running configuration.
class DiscoveredNodeOwner {
public:
  virtual ~DiscoveredNodeOwner() = default;
  virtual const config::Discovered& discovered() const = 0;
  // False while a reload is being loaded.
  virtual bool accepts_discovered() const = 0;
  // Replaces the running configuration and updates the node table.
  virtual Status set_discovered(const config::Discovered& discovered) = 0;
};

// What an earlier run has stored; empty if discovery is off.
config::Discovered read_discovered(const config::Config& config);

class Discovery {
public:
  Discovery(EventLoop& loop, DiscoveredNodeOwner& owner, const PatroniWatch& patroni)
      : owner_(owner), patroni_(patroni), sources_(loop), probes_(loop) {}

  // Call it once a second. `view` and `seen` must match `config`. It may replace all three, through
  // the owner.
  void tick(const config::Config& config, const shmem::NodeView& view,
            const std::vector<shmem::Observation>& seen,
            const security::ServiceCredentials& credentials);
  // The node that leads to this server, possibly under another address; -1 if there is none.
  int node_of(const config::ServerAddress& server, const NodeTableWriter& nodes) const;

private:
  void discover(DiscoveryFacts facts, const security::ServiceCredentials& credentials);
  void store(const std::string& path);
  // Logs a problem unless it has occurred recently.
  void warn_once(const std::string& problem);

  DiscoveredNodeOwner& owner_;
  const PatroniWatch& patroni_;
  DiscoverySources sources_;
  DiscoveryProbes probes_;
  DiscoveryMemory memory_;
  std::optional<config::Discovered> stored_;
  std::map<std::string, Monotonic> problems_; // when each last occurred
};

} // namespace weir::cluster
