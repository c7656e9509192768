#include "child/servers/direct_hosts.h"

#include <algorithm>

#include "common/config/topology.h"
#include "common/shmem/mapping.h"

namespace weir::child {

DirectHosts::DirectHosts(Runtime& runtime, std::function<void()> on_change)
    : runtime_(runtime), resolver_(runtime.loop(), std::move(on_change)) {
  resolver_.set_resolv_conf(runtime.config().resolve_path(runtime.config().resolv_conf));
  config_changed();
}

void DirectHosts::config_changed() {
  const config::Config& config = runtime_.config();
  const std::chrono::seconds zone(config.dns_zone_check_period);
  const std::chrono::seconds ttl = config::server_name_ttl(config);
  resolver_.set_max_ttl(zone.count() > 0 ? std::min(zone, ttl) : ttl);
}

std::atomic<std::uint64_t>& DirectHosts::cursor(const std::string& entry,
                                                const config::DatabaseRoute& route) {
  return runtime_.context().mapping->host_cursors().of(std::hash<std::string>()(entry) ^
                                                       route.fingerprint());
}

std::string DirectHosts::next_host(const std::string& entry, const config::DatabaseRoute& route) {
  if (route.hosts.size() == 1) return route.hosts.front();
  const std::uint64_t step = route.order == config::HostOrder::RoundRobin ? 1 : 0;
  return route.hosts[cursor(entry, route).fetch_add(step) % route.hosts.size()];
}

std::string DirectHosts::address(const std::string& host) {
  Addresses all = resolver_.addresses(host);
  if (all.size() <= 1) return all.empty() ? "" : all.front();
  // Servers often listen on only one of IPv4 and IPv6. A failure changes the first address.
  const auto is_ipv6 = [](const std::string& text) { return text.find(':') != text.npos; };
  std::erase_if(all,
                [&, ipv6 = is_ipv6(all.front())](const auto& one) { return is_ipv6(one) != ipv6; });
  return all[turns_[host]++ % all.size()];
}

void DirectHosts::failed(const std::string& entry, const config::DatabaseRoute& route,
                         const ServerAddress& server) {
  resolver_.failed(server.host, server.address);
  turns_.erase(server.host);
  if (route.hosts.size() <= 1 || route.order == config::HostOrder::RoundRobin) return;
  // Another login may have left this host already.
  std::atomic<std::uint64_t>& position = cursor(entry, route);
  if (std::uint64_t seen = position; route.hosts[seen % route.hosts.size()] == server.host)
    position.compare_exchange_strong(seen, seen + 1);
}

bool DirectHosts::is_current(const ServerAddress& server) {
  const Addresses& all = resolver_.addresses(server.host);
  return all.empty() || std::ranges::count(all, server.address) > 0;
}

} // namespace weir::child
