#include "common/security/proxy_networks.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "common/auth/ip_network.h"
#include "common/security/policy.h"

namespace weir::security {
namespace {

std::optional<IpNetwork> parse_proxy_network(std::string_view text) {
  const std::string_view whole = text.find(':') == std::string_view::npos ? "/32" : "/128";
  const std::size_t slash = text.find('/');
  const auto network = auth::parse_cidr(std::string(text).append(slash == text.npos ? whole : ""));
  // ::ffff:10.0.0.1/64 looks like an IPv4 network, and is an IPv6 one.
  const auto address = auth::parse_ip_address(text.substr(0, slash));
  return network && address && network->address.family == address->family ? network : std::nullopt;
}

} // namespace

Status check_proxy_networks(const config::Config& config) {
  for (const std::string& entry : config.proxy_protocol_networks) {
    if (parse_proxy_network(entry)) continue;
    return fail(setting_error(
        config, "proxy_protocol_networks",
        fmt::format("\"{}\" is not an IP address or a network such as 10.0.0.0/24", entry)));
  }
  return {};
}

bool sends_proxy_header(const config::Config& config, std::string_view peer) {
  if (config.proxy_protocol_networks.empty()) return false;
  const std::optional<InetAddress> address = auth::parse_ip_address(peer);
  const auto contains_peer = [&](const std::string& entry) {
    const std::optional<IpNetwork> network = parse_proxy_network(entry);
    return network && network->contains(*address);
  };
  return address && std::ranges::any_of(config.proxy_protocol_networks, contains_peer);
}

} // namespace weir::security
