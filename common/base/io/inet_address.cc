#include "common/base/io/inet_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>

namespace weir {

std::optional<InetAddress> InetAddress::parse(std::string_view text) {
  InetAddress address{text.find(':') == std::string_view::npos ? AF_INET : AF_INET6};
  if (::inet_pton(address.family, std::string(text).c_str(), address.bytes.data()) != 1)
    return std::nullopt;
  return address;
}

InetAddress InetAddress::of(const sockaddr* address) {
  InetAddress found{address != nullptr ? address->sa_family : 0};
  if (found.family == AF_INET)
    std::memcpy(found.bytes.data(), &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, 4);
  else if (found.family == AF_INET6)
    std::memcpy(found.bytes.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, 16);
  else
    return {};
  return found;
}

std::size_t InetAddress::size() const {
  return family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr);
}

std::string InetAddress::text() const {
  std::array<char, INET6_ADDRSTRLEN> out{};
  ::inet_ntop(family, bytes.data(), out.data(), out.size());
  return out.data();
}

bool IpNetwork::contains(const InetAddress& other) const {
  for (std::size_t i = 0; i < address.size(); ++i) {
    if (((address.bytes[i] ^ other.bytes[i]) & mask.bytes[i]) != 0) return false;
  }
  return address.family == other.family;
}

Result<std::vector<LocalAddress>> interface_addresses() {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0)
    return fail(make_error(sqlstate::kInternalError, std::strerror(errno)));
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owned(list, &freeifaddrs);
  std::vector<LocalAddress> found;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    const IpNetwork network{InetAddress::of(each->ifa_addr), InetAddress::of(each->ifa_netmask)};
    if (network.address.family != 0)
      found.push_back({each->ifa_name, (each->ifa_flags & IFF_UP) != 0, network});
  }
  return found;
}

std::string interface_for(const std::string& address) {
  const InetAddress wanted = InetAddress::parse(address).value_or(InetAddress{});
  LocalAddress best;
  for (const LocalAddress& own : interface_addresses().value_or(std::vector<LocalAddress>{})) {
    const bool reaches = own.is_up && own.network.contains(wanted) && own.network.address != wanted;
    if (reaches && own.network.mask > best.network.mask) best = own; // a longer prefix is greater
  }
  return best.interface;
}

std::string interface_with(const std::string& address) {
  const auto wanted = InetAddress::parse(address);
  std::string found;
  for (const LocalAddress& own : interface_addresses().value_or(std::vector<LocalAddress>{})) {
    if (own.network.address == wanted) found = own.interface;
  }
  return found.substr(0, found.find(':')); // without a label
}

bool has_address(const std::string& address) {
  return !interface_with(address).empty();
}

bool may_set_addresses() {
  if (geteuid() == 0) return true;
  constexpr unsigned kNetAdmin = 12; // CAP_NET_ADMIN
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("CapAmb:"))
      return (std::strtoull(line.c_str() + 7, nullptr, 16) >> kNetAdmin & 1U) != 0;
  }
  return false;
}

} // namespace weir
