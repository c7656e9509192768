// Chooses the host and address for a new connection of a [databases] entry with host=. A name is
// resolved only while connections to it exist or are being opened.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <string>

#include "child/servers/cluster.h"
#include "common/base/io/host_resolver.h"
#include "common/config/database_route.h"

namespace weir::child {

class DirectHosts {
public:
  // `on_change` is called when a name has gained or lost an address.
  DirectHosts(Runtime& runtime, std::function<void()> on_change);
  void config_changed();

  // The entry's next host, by load_balance_hosts.
  std::string next_host(const std::string& entry, const config::DatabaseRoute& route);
  // While this is true, wait before calling address().
  bool resolving(const std::string& host) { return resolver_.refreshing(host); }
  // Rotates over the name's addresses. Empty if it does not resolve.
  std::string address(const std::string& host);
  // The next connection tries another address, and another host if the entry has one.
  void failed(const std::string& entry, const config::DatabaseRoute& route,
              const ServerAddress& server);
  // False if the name no longer has the address. Starts a lookup if one is due.
  bool is_current(const ServerAddress& server);
  std::vector<HostResolver::Cached> names() const { return resolver_.cached(); }

private:
  std::atomic<std::uint64_t>& cursor(const std::string& entry, const config::DatabaseRoute& route);

  Runtime& runtime_;
  HostResolver resolver_;
  std::map<std::string, std::size_t> turns_; // by host, for names with several addresses
};

} // namespace weir::child
