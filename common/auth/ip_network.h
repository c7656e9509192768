// IP addresses and networks for HBA rules.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace weir::auth {

// An IPv4 address is stored in its IPv4-mapped IPv6 form, so both spellings are equal.
using IpAddress = std::array<std::uint8_t, 16>;

// Numeric text only; an IPv6 zone ("%eth0") is ignored. Does not allocate.
std::optional<IpAddress> parse_ip_address(std::string_view text);

struct IpNetwork {
  IpAddress address{};
  IpAddress mask{};

  // An IPv6 network, even ::/0, contains no IPv4 address.
  bool contains(const IpAddress& other) const;
};

// "10.0.0.0/8" or "::1/128".
std::optional<IpNetwork> parse_cidr(std::string_view text);
// "10.0.0.0" and "255.0.0.0", both of the same family.
std::optional<IpNetwork> parse_masked_network(std::string_view address, std::string_view mask);

// The networks of "samehost", "samenet" or a host name. Blocks. Fails with 42704 if the name does
// not exist, and with another code if the answer is unknown.
Result<std::vector<IpNetwork>> resolve_networks(const std::string& name);

} // namespace weir::auth
