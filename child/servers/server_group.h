// The servers to which a route leads: the backend nodes, or the hosts of a [databases] entry. Hosts
// are a group with one node, which has no standby and no health check and always counts as up.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "child/servers/cluster.h"
#include "child/servers/direct_hosts.h"

namespace weir::child {

class ServerGroup {
public:
  // An unknown database gets a group of hosts. Its logins fail before they need a server.
  ServerGroup(const Cluster& cluster, DirectHosts& hosts, const config::Route& route);

  const shmem::NodeView& nodes() const { return nodes_; }
  // Takes the writes; -1 while there is none.
  int writer() const { return nodes_.primary; }
  // Its nodes replicate one database, and their roles can change. Otherwise the writer is whatever
  // server answers, even a standby, and the next connection may reach an unrelated one.
  bool replicates() const { return cluster_ != nullptr; }
  // Null unless it replicates.
  const shmem::WalPositions* positions() const {
    return replicates() ? &cluster_->positions() : nullptr;
  }
  bool contains(int node) const { return replicates() == (node != shmem::kDirectNode); }
  bool has_readers() const { return replicates() && nodes_.count > 1; }
  bool knows_roles() const { return replicates() && cluster_->knows_roles(); }
  bool is_out_of_touch() const { return replicates() && cluster_->is_out_of_touch(); }
  // Where to ask about roles and passwords; -1 if no node is usable.
  int login_node() const { return replicates() ? cluster_->login_node() : writer(); }
  // See catalog_name.h.
  const std::string& catalog() const { return catalog_; }
  // Equal for groups whose role names refer to the same roles.
  std::uint64_t role_namespace() const { return role_namespace_; }

  // For a new connection. resolve() fills in an address that is still missing.
  enum class Lookup : std::uint8_t { Done, Pending, Failed };
  ServerAddress next_server(const config::Route& route, int node) const;
  Lookup resolve(ServerAddress& server) const;
  // The next connection tries another server, if the node has one.
  void on_failed(const config::Route& route, const ServerAddress& server) const;
  // False if its host name has lost the address. For a backend node, see Backend::has_moved().
  bool still_lists(const ServerAddress& server) const {
    return replicates() || hosts_.is_current(server);
  }
  // For messages.
  std::string name_of(int node, const ServerAddress& server) const;

private:
  const Cluster* cluster_;
  const shmem::NodeView& nodes_;
  DirectHosts& hosts_;
  std::string catalog_;
  std::uint64_t role_namespace_ = 0;
};
using ServerGroupPtr = std::shared_ptr<const ServerGroup>;

// Routes with the same catalog share a group, also across reloads. A group opens no connection.
class ServerGroups {
public:
  ServerGroups(const Cluster& cluster, DirectHosts& hosts) : cluster_(cluster), hosts_(hosts) {}

  ServerGroupPtr of(const config::Route& route);
  void forget_unused() {
    std::erase_if(groups_, [](const auto& entry) { return entry.second.use_count() == 1; });
  }
  const DirectHosts& hosts() const { return hosts_; }

private:
  const Cluster& cluster_;
  DirectHosts& hosts_;
  std::map<std::pair<bool, std::string>, ServerGroupPtr> groups_; // by kind and catalog
};

} // namespace weir::child
