#include "child/backend/carried_connection.h"

namespace weir::child {
namespace {

// The new configuration may number the nodes differently.
int node_with(const shmem::NodeView& nodes, const ServerAddress& server) {
  for (int id = 0; id < nodes.count; ++id) {
    if (nodes.at(id).hostname.view() == server.host && nodes.at(id).port == server.port) return id;
  }
  return -1;
}

} // namespace

bool can_carry(const Backend& backend) {
  return backend.alive() && backend.status == 'I' && backend.ignored.outstanding() == 0 &&
         !backend.has_moved();
}

CarriedConnection carry_connection(Backend& backend, const TakeSocket& take) {
  CarriedConnection carried;
  carried.key = backend.key();
  carried.facts = static_cast<const BackendFacts&>(backend);
  carried.connected_at = backend.connected_at;
  carried.parameters.assign(backend.parameters.begin(), backend.parameters.end());
  carried.backlog = take(backend.detach());
  return carried;
}

std::unique_ptr<Backend> revive_connection(const BackendServices& services,
                                           CarriedConnection& carried, UniqueFd socket) {
  const config::RoutePtr route = route_of(services, carried.key);
  if (!socket.valid() || !route->server) return nullptr;
  const ServerGroupPtr servers = services.groups.of(*route);
  const int node = servers->replicates() ? node_with(servers->nodes(), carried.facts.server)
                                         : shmem::kDirectNode;
  if (node < 0) return nullptr;
  auto backend = std::make_unique<Backend>(services, node, std::move(carried.key));
  // These two count from the start of a program.
  carried.facts.login_change = 0;
  carried.facts.outside_ddl = backend->outside_ddl;
  static_cast<BackendFacts&>(*backend) = std::move(carried.facts);
  backend->connected_at = carried.connected_at;
  for (const auto& [name, value] : carried.parameters) backend->parameters.note(name, value);
  backend->take_over(std::move(socket));
  backend->stream().resend(carried.backlog.unsent);
  backend->put_back(as_bytes(carried.backlog.unread));
  return backend;
}

} // namespace weir::child
