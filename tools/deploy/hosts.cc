#include "tools/deploy/hosts.h"

#include <algorithm>

#include "common/base/address.h"
#include "common/base/io/inet_address.h"

namespace weir::deploy {

std::vector<std::string> addresses_of(const std::string& host) {
  if (host.empty()) return {};
  return numeric_addresses(find_addresses(host.c_str(), 0).first.get());
}

std::optional<std::size_t> own_host(const std::vector<std::string>& hosts) {
  std::vector<std::size_t> own;
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    const std::vector<std::string> addresses = addresses_of(hosts[i]);
    // Debian gives a machine's own name the address 127.0.1.1, which is on no interface.
    const auto is_own = [](const std::string& address) {
      return address == "127.0.1.1" || has_address(address);
    };
    if (std::ranges::any_of(addresses, is_own)) own.push_back(i);
  }
  return own.size() == 1 ? std::optional(own.front()) : std::nullopt;
}

} // namespace weir::deploy
