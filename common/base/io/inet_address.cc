#include "common/base/io/inet_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <unistd.h>

#include <bit>
#include <cstring>
#include <fstream>
#include <memory>

namespace weir {
namespace {

using Address = decltype(InetAddress::bytes);

std::optional<Address> bytes_of(const sockaddr* address, int family) {
  if (address == nullptr || address->sa_family != family) return std::nullopt;
  Address bytes{};
  if (family == AF_INET)
    std::memcpy(bytes.data(), &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, 4);
  if (family == AF_INET6)
    std::memcpy(bytes.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, 16);
  return bytes;
}

template <typename Look> void each_address(Look look) {
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return;
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owned(list, &freeifaddrs);
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) look(*each);
}

} // namespace

std::optional<InetAddress> InetAddress::parse(std::string_view text) {
  for (const int family : {AF_INET, AF_INET6}) {
    InetAddress address{family};
    if (::inet_pton(family, std::string(text).c_str(), address.bytes.data()) == 1) return address;
  }
  return std::nullopt;
}

std::size_t InetAddress::size() const {
  return family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr);
}

std::string InetAddress::text() const {
  std::array<char, INET6_ADDRSTRLEN> out{};
  ::inet_ntop(family, bytes.data(), out.data(), out.size());
  return out.data();
}

std::string interface_for(const std::string& address) {
  const InetAddress wanted = InetAddress::parse(address).value_or(InetAddress{});
  std::string best;
  int longest = -1;
  each_address([&](const ifaddrs& each) {
    const auto own = bytes_of(each.ifa_addr, wanted.family);
    const auto mask = bytes_of(each.ifa_netmask, wanted.family);
    if (!own || !mask || (each.ifa_flags & IFF_UP) == 0 || *own == wanted.bytes) return;
    int length = 0;
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      if (((*own)[i] & (*mask)[i]) != (wanted.bytes[i] & (*mask)[i])) return;
      length += std::popcount((*mask)[i]);
    }
    if (length <= longest) return;
    longest = length;
    best = each.ifa_name;
  });
  return best;
}

std::string interface_with(const std::string& address) {
  const InetAddress wanted = InetAddress::parse(address).value_or(InetAddress{});
  std::string found;
  each_address([&](const ifaddrs& each) {
    if (bytes_of(each.ifa_addr, wanted.family) == wanted.bytes) found = each.ifa_name;
  });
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
