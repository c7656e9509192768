// What this child knows of the server that each address leads to now. A connection keeps a pointer
// to its address's entry, so that it can tell its standing without a lookup.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <tuple>

#include "common/base/endpoint.h"
#include "common/base/hash.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

struct KnownEndpoint : ServerEndpoint {
  Purpose purpose = Purpose::Any;
  bool by_health = false; // otherwise AddressWatch keeps it up to date
  SightingLimit limit;
  std::uint64_t entry = 0; // tells apart the users of one address, and is the same in all children
};

class Endpoints {
public:
  // A node has one for all its addresses.
  std::shared_ptr<KnownEndpoint> of(int node) { return find({node, "", 0, ""}); }
  // Each address of a `host=` entry has its own. So has each host name and database there, because
  // a pooler or an ingress may choose the server by them.
  std::shared_ptr<KnownEndpoint> of_entry(const std::string& address, int port,
                                          const std::string& host, const std::string& database) {
    return find({shmem::kDirectNode, address, port, host + '\0' + database});
  }

  // Takes a node's entry from the node table. `moved`: the node has another address.
  void follow(const shmem::NodeView& view, int node, bool moved) {
    KnownEndpoint& known = *of(node);
    const ServerEndpoint& checked = view.at(node).endpoint;
    if (moved) known = {{}, Purpose::Any, false, {}, known.entry};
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
  using Key = std::tuple<int, std::string, int, std::string>;

  std::shared_ptr<KnownEndpoint> find(const Key& key) {
    auto& known = entries_[key];
    if (known != nullptr) return known;
    known = std::make_shared<KnownEndpoint>();
    known->entry = mix_bits(std::hash<std::string>()(std::get<3>(key)) +
                            static_cast<std::uint64_t>(std::get<0>(key)));
    return known;
  }

  std::map<Key, std::shared_ptr<KnownEndpoint>> entries_;
};

} // namespace weir::child
