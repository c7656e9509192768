#include "common/auth/ip_network.h"

#include <netdb.h>

#include <algorithm>

#include "common/base/address.h"
#include "common/base/number.h"
#include "common/base/sqlstate.h"
#include "common/base/text.h"

namespace weir::auth {
namespace {

constexpr unsigned kAllBits = 128;

std::optional<InetAddress> without_zone(std::string_view text) {
  const bool is_ipv6 = text.find(':') != std::string_view::npos;
  return InetAddress::parse(is_ipv6 ? text.substr(0, text.find('%')) : text);
}

IpNetwork unmapped(IpNetwork network) {
  constexpr std::array<unsigned char, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  // With a shorter prefix, such as ::ffff:10.0.0.1/64, it is an IPv6 network.
  const bool mask_keeps_mark = network.mask.bytes[10] == 0xff && network.mask.bytes[11] == 0xff;
  const bool has_mark = std::equal(kMapped.begin(), kMapped.end(), network.address.bytes.begin());
  if (!has_mark || !mask_keeps_mark) return network;
  IpNetwork ipv4{{AF_INET}, {AF_INET}};
  std::copy_n(&network.address.bytes[kMapped.size()], 4, ipv4.address.bytes.begin());
  std::copy_n(&network.mask.bytes[kMapped.size()], 4, ipv4.mask.bytes.begin());
  return ipv4;
}

IpNetwork with_prefix(const InetAddress& address, unsigned bits) {
  InetAddress mask{address.family};
  for (unsigned i = 0; i < bits; ++i)
    mask.bytes[i / 8] |= static_cast<unsigned char>(0x80U >> (i % 8));
  return unmapped({address, mask});
}

Result<std::vector<IpNetwork>> interface_networks(bool whole_subnet) {
  const auto addresses = interface_addresses();
  if (!addresses) return fail(addresses.error());
  std::vector<IpNetwork> networks;
  for (const LocalAddress& own : *addresses) {
    // An interface without a netmask must not make samenet match every address.
    const bool subnet = whole_subnet && own.network.mask.bytes != InetAddress{}.bytes;
    networks.push_back(subnet ? unmapped(own.network) : with_prefix(own.network.address, kAllBits));
  }
  return networks;
}

} // namespace

std::optional<InetAddress> parse_ip_address(std::string_view text) {
  const auto address = without_zone(text);
  return address ? std::optional(with_prefix(*address, kAllBits).address) : std::nullopt;
}

std::optional<IpNetwork> parse_cidr(std::string_view text) {
  const auto address = without_zone(take_until(text, '/'));
  if (!address) return std::nullopt;
  const auto bits = number_between(text, 0U, address->family == AF_INET ? 32U : kAllBits);
  return bits ? std::optional(with_prefix(*address, *bits)) : std::nullopt;
}

std::optional<IpNetwork> parse_masked_network(std::string_view address, std::string_view mask) {
  const auto parsed_address = without_zone(address);
  const auto parsed_mask = without_zone(mask);
  if (!parsed_address || !parsed_mask || parsed_address->family != parsed_mask->family)
    return std::nullopt;
  return unmapped({*parsed_address, *parsed_mask});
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
  for (const addrinfo* each = first.get(); each != nullptr; each = each->ai_next)
    networks.push_back(with_prefix(InetAddress::of(each->ai_addr), kAllBits));
  return networks;
}

} // namespace weir::auth
