#include "tools/deploy/hosts.h"

#include <netdb.h>

#include <algorithm>
#include <array>

#include "common/base/address.h"
#include "common/base/io/inet_address.h"

namespace weir::setup {

std::vector<std::string> addresses_of(const std::string& host) {
  if (host.empty()) return {};
  const FoundAddresses found = find_addresses(host.c_str(), 0);
  std::vector<std::string> addresses;
  for (const addrinfo* one = found.first.get(); one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.emplace_back(text.data());
  }
  return addresses;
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

} // namespace weir::setup
