// Lists the addresses at which the cluster may have servers: the WAL senders of all nodes, the
// addresses of a host name, or Patroni's members. No call waits for a server.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/discovery/discovery_plan.h"
#include "cluster/patroni/patroni_reply.h"
#include "common/base/io/host_lookup.h"
#include "common/pgclient/server_query.h"
#include "common/pgclient/service_login.h"

namespace weir::cluster {

struct SourceListing {
  std::vector<DiscoveryCandidate> candidates; // without identities
  bool works = false;                         // the list is recent and complete
  std::vector<std::string> problems;
};

// `cluster` is null while the API is silent.
SourceListing list_members(const PatroniCluster* cluster, const shmem::NodeView& view);

class DiscoverySources {
public:
  explicit DiscoverySources(EventLoop& loop) : loop_(loop) {}

  // Starts the next queries or the next lookup, unless they are still running.
  void refresh(const config::Config& config, const shmem::NodeView& view,
               const security::ServiceCredentials& credentials);
  // From the latest answers.
  SourceListing listing(const config::Config& config, const shmem::NodeView& view) const;
  // Closes the connections and forgets the answers.
  void reset();

private:
  struct Upstream {
    std::unique_ptr<ServerQuery> query;
    ServerLogin login;
    std::optional<Result<SqlRows>> senders;
  };

  void query_senders(const config::Config& config, const shmem::NodeView& view,
                     const security::ServiceCredentials& credentials);
  void look_up(const config::Config& config);
  SourceListing list_senders(const config::Config& config, const shmem::NodeView& view) const;
  SourceListing list_addresses(const config::Config& config, const shmem::NodeView& view) const;

  EventLoop& loop_;
  std::map<int, Upstream> upstreams_; // by node number
  std::string host_;
  std::unique_ptr<HostLookup> lookup_;
  bool looking_up_ = false;
  std::optional<Result<Addresses>> addresses_;
};

} // namespace weir::cluster
