// What this child knows of the server that each address leads to now. A connection keeps a pointer
// to its address's entry, so that it can tell its standing without a lookup.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <tuple>

#include "common/base/endpoint.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

struct KnownEndpoint : ServerEndpoint {
  Purpose purpose = Purpose::Any;
  bool by_health = false; // otherwise AddressWatch keeps it up to date
  SightingLimit limit;
};

class Endpoints {
public:
  // A node has one entry for all its addresses, and each address of a `host=` entry has its own.
  std::shared_ptr<KnownEndpoint> of(int node, const std::string& address = {}, int port = 0) {
    auto& entry =
        entries_[node == shmem::kDirectNode ? Key{node, address, port} : Key{node, "", 0}];
    if (entry == nullptr) entry = std::make_shared<KnownEndpoint>();
    return entry;
  }

  // Takes a node's entry from the node table. `moved`: the node has another address.
  void follow(const shmem::NodeView& view, int node, bool moved) {
    KnownEndpoint& known = *of(node);
    const ServerEndpoint& checked = view.at(node).endpoint;
    if (moved) known = {};
    known.purpose = shmem::purpose_of(view, node);
    known.by_health = checked.server.id != 0;
    if (known.by_health) static_cast<ServerEndpoint&>(known) = checked;
  }

  void forget_unused(std::int64_t now_ms) {
    std::erase_if(entries_, [now_ms](const auto& entry) {
      // A server that rejects the query is not asked again for each new connection.
      return std::get<0>(entry.first) == shmem::kDirectNode && entry.second.use_count() == 1 &&
             entry.second->limit.detail(now_ms) == SightingDetail::Full;
    });
  }

private:
  using Key = std::tuple<int, std::string, int>;
  std::map<Key, std::shared_ptr<KnownEndpoint>> entries_;
};

} // namespace weir::child
