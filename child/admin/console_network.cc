// SHOW PEERS, PEER_POOLS, DNS_HOSTS, DNS_ZONES and MEM.
#include <unistd.h>

#include <algorithm>
#include <map>

#include "child/admin/console_tables.h"

namespace weir::admin {

Rowset show_peers(const config::Config& config) {
  Rowset out{{{"peer_id", kInt4}, {"host"}, {"port", kInt4}, {"pool_size", kInt4}}, {}};
  for (const auto& [id, peer] : config.settings.peers)
    out.add(id, peer.host, peer.port.value_or(config.port),
            peer.pool_size.value_or(config.default_pool_size));
  return out;
}

Rowset show_peer_pools(const ConsoleView& view) {
  Rowset out{{{"peer_id", kInt4},
              {"cl_active_cancel_req", kInt4},
              {"cl_waiting_cancel_req", kInt4},
              {"sv_active_cancel", kInt4},
              {"sv_login", kInt4}},
             {}};
  std::map<std::int32_t, PeerCancels> sums;
  for (const PeerCancels& one : view.census.peers) {
    sums[one.peer].active += one.active;
    sums[one.peer].waiting += one.waiting;
  }
  for (const auto& [id, sum] : sums) out.add(id, sum.active, sum.waiting, sum.active, "0");
  return out;
}

// Each child has its own cache. The newest answer is shown.
Rowset show_dns_hosts(const Census& census) {
  Rowset out{{{"hostname"}, {"ttl", kInt8}, {"addrs"}}, {}};
  std::map<std::string, const CachedHost*> newest;
  for (const CachedHost& one : census.hosts) {
    const CachedHost*& known = newest[one.host];
    if (known == nullptr || one.ttl > known->ttl) known = &one;
  }
  for (const auto& [host, one] : newest) out.add(host, one->ttl, one->addresses);
  return out;
}

Rowset show_dns_zones() {
  return {{{"zonename"}, {"serial", kInt8}, {"count", kInt4}}, {}};
}

Rowset show_mem(const Census& census) {
  Rowset out{{{"name"}, {"size", kInt4}, {"used", kInt4}, {"free", kInt4}, {"memtotal", kInt4}},
             {}};
  const std::int64_t page = ::sysconf(_SC_PAGESIZE);
  for (const ChildMemory& child : census.memory)
    out.add("child_" + std::to_string(child.pid), page, child.resident_pages, "0",
            std::min<std::int64_t>(child.resident_pages * page, INT32_MAX));
  return out;
}

} // namespace weir::admin
