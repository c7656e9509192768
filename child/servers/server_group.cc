#include "child/servers/server_group.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace weir::child {
namespace {

class NodeGroup final : public ServerGroup {
public:
  NodeGroup(const Cluster& nodes, const config::Route& route)
      : ServerGroup(nodes.nodes(), &nodes, route.catalog) {}

  std::uint64_t role_namespace() const override { return 0; }
  ServerAddress next_server(const config::Route& /*route*/, int node) const override {
    const shmem::Node& row = nodes().at(node);
    const std::string host(row.hostname.view());
    return {host, row.address.view().empty() ? host : std::string(row.address.view()), row.port};
  }
  std::string name_of(int node, const ServerAddress& /*server*/) const override {
    return fmt::format("node {}", node);
  }
};

const shmem::NodeView& one_healthy_node() {
  static const auto view = [] {
    auto made = std::make_unique<shmem::NodeView>();
    made->count = shmem::kMaxNodes;
    made->primary = shmem::kDirectNode;
    shmem::Node& node = made->nodes.back();
    node.status = shmem::NodeStatus::Up;
    node.role = shmem::NodeRole::Primary;
    node.weight = 1;
    node.always_primary = true;
    return made;
  }();
  return *view;
}

// Also stands for an unknown database, whose logins fail before they need a server.
class HostGroup final : public ServerGroup {
public:
  HostGroup(DirectHosts& hosts, const config::Route& route)
      : ServerGroup(one_healthy_node(), nullptr, route.catalog), hosts_(hosts) {
    if (route.server)
      servers_ = fmt::format("{} {}", route.server->port, fmt::join(route.server->hosts, ","));
  }

  std::uint64_t role_namespace() const override { return std::hash<std::string>()(servers_) | 1U; }
  ServerAddress next_server(const config::Route& route, int /*node*/) const override {
    return {hosts_.next_host(route.database, route.server.value()), {}, route.server.value().port};
  }
  Lookup resolve(ServerAddress& server) const override {
    if (hosts_.resolving(server.host)) return Lookup::Pending;
    server.address = hosts_.address(server.host);
    return server.address.empty() ? Lookup::Failed : Lookup::Done;
  }
  void on_failed(const config::Route& route, const ServerAddress& server) const override {
    if (route.server) hosts_.failed(route.database, *route.server, server);
  }
  bool still_lists(const ServerAddress& server) const override { return hosts_.is_current(server); }
  std::string name_of(int /*node*/, const ServerAddress& server) const override {
    return fmt::format("server {}:{}", server.host, server.port);
  }

private:
  DirectHosts& hosts_;
  std::string servers_;
};

} // namespace

ServerGroupPtr ServerGroups::of(const config::Route& route) {
  const bool on_nodes = route.server && !route.server->direct();
  ServerGroupPtr& group = groups_[{on_nodes, route.catalog}];
  if (group == nullptr && on_nodes) group = std::make_shared<NodeGroup>(cluster_, route);
  if (group == nullptr) group = std::make_shared<HostGroup>(hosts_, route);
  return group;
}

} // namespace weir::child
