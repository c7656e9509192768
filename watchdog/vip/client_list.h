// The TCP connections of a VIP, as the holder stores them for its successor. Pure.
//
// The text has the VIP on its first line. Each further line has a client's address, the port on the
// VIP, and the client's ports, separated by spaces.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/io/inet_address.h"

namespace weir::watchdog {

struct VipClient {
  InetAddress address;
  std::uint16_t vip_port = 0;
  std::uint16_t port = 0;
  auto operator<=>(const VipClient&) const = default;
};

// Sorted, without duplicates.
using ClientList = std::vector<VipClient>;

// The longest text then stays below etcd's limit of 1.5 MB for a request.
inline constexpr std::size_t kMaxVipClients = 25'000;

std::string client_list_text(const InetAddress& vip, const ClientList& clients);
// Empty for a malformed text, and for the list of another VIP.
ClientList read_client_list(const InetAddress& vip, std::string_view text);

ClientList joined(const ClientList& one, const ClientList& other);
ClientList without(const ClientList& clients, const ClientList& others);

// A TCP segment from the VIP that has only ACK set, with sequence numbers of 0. A client answers it
// with its own numbers, which a kernel that has no such connection answers with a valid reset.
using TcpHeader = std::array<unsigned char, 20>;
TcpHeader tickle_segment(const InetAddress& vip, const VipClient& client);

} // namespace weir::watchdog
