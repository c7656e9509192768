// IP addresses and networks for HBA rules.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/io/inet_address.h"
#include "common/base/result.h"

namespace weir::auth {

// Numeric text only; an IPv6 zone ("%eth0") is ignored. Here, as in the networks below, an
// IPv4-mapped IPv6 address becomes the IPv4 address, so both spellings are equal.
std::optional<InetAddress> parse_ip_address(std::string_view text);

// "10.0.0.0/8" or "::1/128".
std::optional<IpNetwork> parse_cidr(std::string_view text);
// "10.0.0.0" and "255.0.0.0", both of the same family.
std::optional<IpNetwork> parse_masked_network(std::string_view address, std::string_view mask);

// The networks of "samehost", "samenet" or a host name. Blocks. Fails with 42704 if the name does
// not exist, and with another code if the answer is unknown.
Result<std::vector<IpNetwork>> resolve_networks(const std::string& name);

} // namespace weir::auth
