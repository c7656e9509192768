// Numeric IP addresses, and which of them this machine has.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

struct sockaddr;

namespace weir {

struct InetAddress {
  int family = 0; // AF_INET uses the first four bytes
  std::array<unsigned char, 16> bytes{};

  static std::optional<InetAddress> parse(std::string_view text);
  // Of family 0, unless `address` is an IP address.
  static InetAddress of(const sockaddr* address);
  std::size_t size() const;
  std::string text() const;
  auto operator<=>(const InetAddress&) const = default;
};

struct IpNetwork {
  InetAddress address;
  InetAddress mask;

  // An IPv6 network, even ::/0, contains no IPv4 address.
  bool contains(const InetAddress& other) const;
};

struct LocalAddress {
  std::string interface;
  bool is_up = false;
  IpNetwork network; // the mask is of family 0 if the interface has none
};
Result<std::vector<LocalAddress>> interface_addresses();

// The interface that is up and has ADDRESS in its network, the smallest of those; empty: none.
std::string interface_for(const std::string& address);
// The interface that has ADDRESS; empty: none.
std::string interface_with(const std::string& address);
bool has_address(const std::string& address);
// By this process and the commands that it runs, without sudo.
bool may_set_addresses();

} // namespace weir
