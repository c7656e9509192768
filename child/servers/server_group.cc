#include "child/servers/server_group.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace weir::child {
namespace {

bool is_on_nodes(const config::Route& route) {
  return route.server && !route.server->direct();
}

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

} // namespace

ServerGroup::ServerGroup(const Cluster& cluster, DirectHosts& hosts, const config::Route& route)
    : cluster_(is_on_nodes(route) ? &cluster : nullptr),
      nodes_(is_on_nodes(route) ? cluster.nodes() : one_healthy_node()), hosts_(hosts),
      catalog_(route.catalog) {
  if (replicates()) return;
  const std::string servers =
      route.server ? fmt::format("{} {}", route.server->port, fmt::join(route.server->hosts, ","))
                   : "";
  role_namespace_ = std::hash<std::string>()(servers) | 1U;
}

ServerAddress ServerGroup::next_server(const config::Route& route, int node) const {
  if (!replicates())
    return {hosts_.next_host(route.database, route.server.value()), {}, route.server.value().port};
  const shmem::Node& row = nodes_.at(node);
  const std::string host(row.hostname.view());
  return {host, row.address.view().empty() ? host : std::string(row.address.view()), row.port};
}

ServerGroup::Lookup ServerGroup::resolve(ServerAddress& server) const {
  if (replicates()) return Lookup::Done;
  if (hosts_.resolving(server.host)) return Lookup::Pending;
  server.address = hosts_.address(server.host);
  return server.address.empty() ? Lookup::Failed : Lookup::Done;
}

void ServerGroup::on_failed(const config::Route& route, const ServerAddress& server) const {
  if (!replicates() && route.server) hosts_.failed(route.database, *route.server, server);
}

std::string ServerGroup::name_of(int node, const ServerAddress& server) const {
  return replicates() ? fmt::format("node {}", node)
                      : fmt::format("server {}:{}", server.host, server.port);
}

ServerGroupPtr ServerGroups::of(const config::Route& route) {
  ServerGroupPtr& group = groups_[{is_on_nodes(route), route.catalog}];
  if (group == nullptr) group = std::make_shared<ServerGroup>(cluster_, hosts_, route);
  return group;
}

} // namespace weir::child
