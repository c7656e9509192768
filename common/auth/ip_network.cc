#include "common/auth/ip_network.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>

#include "common/base/address.h"
#include "common/base/number.h"
#include "common/base/sqlstate.h"

namespace weir::auth {
namespace {

constexpr unsigned kAddressBits = 128;
constexpr unsigned kIpv4Bits = 32;
constexpr std::size_t kIpv4Offset = 12;
constexpr IpAddress kIpv4Mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool is_ipv4(const IpAddress& address) {
  return std::equal(address.begin(), address.begin() + kIpv4Offset, kIpv4Mapped.begin());
}

bool is_ipv6_text(std::string_view text) {
  return text.find(':') != std::string_view::npos;
}

IpAddress prefix_mask(unsigned bits) {
  IpAddress mask{};
  for (unsigned i = 0; i < bits; ++i) mask[i / 8] |= static_cast<std::uint8_t>(0x80U >> (i % 8));
  return mask;
}

std::optional<IpAddress> ip_address_of(const sockaddr* socket) {
  if (socket == nullptr) return std::nullopt;
  IpAddress address = kIpv4Mapped;
  if (socket->sa_family == AF_INET) {
    std::memcpy(&address[kIpv4Offset], &reinterpret_cast<const sockaddr_in*>(socket)->sin_addr,
                sizeof(in_addr));
  } else if (socket->sa_family == AF_INET6) {
    std::memcpy(address.data(), &reinterpret_cast<const sockaddr_in6*>(socket)->sin6_addr,
                sizeof(in6_addr));
  } else {
    return std::nullopt;
  }
  return address;
}

Result<std::vector<IpNetwork>> interface_networks(bool whole_subnet) {
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0)
    return fail(make_error(sqlstate::kInternalError, std::generic_category().message(errno)));
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(first, &::freeifaddrs);
  std::vector<IpNetwork> networks;
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    const auto address = ip_address_of(each->ifa_addr);
    if (!address) continue;
    const IpAddress mask = ip_address_of(each->ifa_netmask).value_or(IpAddress{});
    // An interface without a netmask must not make samenet match every address.
    const bool subnet = whole_subnet && mask != IpAddress{} && mask != kIpv4Mapped;
    networks.push_back({*address, subnet ? mask : prefix_mask(kAddressBits)});
  }
  return networks;
}

} // namespace

std::optional<IpAddress> parse_ip_address(std::string_view text) {
  const bool ipv6 = is_ipv6_text(text);
  if (ipv6) text = text.substr(0, text.find('%'));
  std::array<char, INET6_ADDRSTRLEN> terminated{};
  if (text.size() >= terminated.size()) return std::nullopt;
  text.copy(terminated.data(), text.size());
  IpAddress address = kIpv4Mapped;
  if (::inet_pton(ipv6 ? AF_INET6 : AF_INET, terminated.data(), &address[ipv6 ? 0 : kIpv4Offset]) !=
      1)
    return std::nullopt;
  return address;
}

bool IpNetwork::contains(const IpAddress& other) const {
  for (std::size_t i = 0; i < address.size(); ++i) {
    if (((address[i] ^ other[i]) & mask[i]) != 0) return false;
  }
  return is_ipv4(address) == is_ipv4(other);
}

std::optional<IpNetwork> parse_cidr(std::string_view text) {
  const std::size_t slash = text.find('/');
  const auto address = parse_ip_address(text.substr(0, slash));
  if (!address || slash == std::string_view::npos) return std::nullopt;
  const unsigned width = is_ipv6_text(text) ? kAddressBits : kIpv4Bits;
  const auto bits = number_between(text.substr(slash + 1), 0U, width);
  if (!bits) return std::nullopt;
  return IpNetwork{*address, prefix_mask(kAddressBits - width + *bits)};
}

std::optional<IpNetwork> parse_masked_network(std::string_view address, std::string_view mask) {
  const auto parsed_address = parse_ip_address(address);
  const auto parsed_mask = parse_ip_address(mask);
  if (!parsed_address || !parsed_mask || is_ipv6_text(address) != is_ipv6_text(mask))
    return std::nullopt;
  return IpNetwork{*parsed_address, *parsed_mask};
}

Result<std::vector<IpNetwork>> resolve_networks(const std::string& name) {
  if (name == "samehost" || name == "samenet") return interface_networks(name == "samenet");
  const auto [first, code] = find_addresses(name.c_str(), 0);
  if (code != 0) {
    const bool absent = code == EAI_NONAME || code == EAI_NODATA;
    return fail(make_error(absent ? sqlstate::kUndefinedObject : sqlstate::kInvalidParameterValue,
                           ::gai_strerror(code)));
  }
  std::vector<IpNetwork> networks;
  for (const addrinfo* each = first.get(); each != nullptr; each = each->ai_next) {
    if (const auto address = ip_address_of(each->ai_addr))
      networks.push_back({*address, prefix_mask(kAddressBits)});
  }
  return networks;
}

} // namespace weir::auth
