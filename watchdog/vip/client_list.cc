#include "watchdog/vip/client_list.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <iterator>
#include <span>

#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir::watchdog {
namespace {

bool is_unicast(const InetAddress& address) {
  constexpr unsigned char kFirstMulticast = 224;
  const unsigned char first = address.bytes[0];
  if (address.family == AF_INET) return first != 0 && first < kFirstMulticast;
  return first != 0xff && address.bytes != InetAddress{}.bytes;
}

std::uint32_t sum_of_words(std::span<const unsigned char> bytes) {
  std::uint32_t sum = 0;
  for (std::size_t i = 0; i + 1 < bytes.size(); i += 2) sum += bytes[i] * 256U + bytes[i + 1];
  return sum;
}

} // namespace

std::string client_list_text(const InetAddress& vip, const ClientList& clients) {
  std::string text = vip.text();
  const VipClient* last = nullptr;
  for (const VipClient& client : clients) {
    if (last == nullptr || last->address != client.address || last->vip_port != client.vip_port)
      fmt::format_to(std::back_inserter(text), "\n{} {}", client.address.text(), client.vip_port);
    fmt::format_to(std::back_inserter(text), " {}", client.port);
    last = &client;
  }
  return text;
}

ClientList read_client_list(const InetAddress& vip, std::string_view text) {
  const auto lines = text_lines(text);
  if (lines.empty() || InetAddress::parse(lines.front()) != vip) return {};
  ClientList clients;
  for (std::string_view line : std::span(lines).subspan(1)) {
    const auto address = InetAddress::parse(take_until(line, ' '));
    const std::uint16_t vip_port = parse_number<std::uint16_t>(take_until(line, ' ')).value_or(0);
    const bool can_be_client = address && address->family == vip.family && is_unicast(*address);
    if (!can_be_client || vip_port == 0) return {};
    while (!line.empty()) {
      const std::uint16_t port = parse_number<std::uint16_t>(take_until(line, ' ')).value_or(0);
      if (port == 0 || clients.size() == kMaxVipClients) return {};
      clients.push_back({*address, vip_port, port});
    }
  }
  std::ranges::sort(clients);
  clients.erase(std::unique(clients.begin(), clients.end()), clients.end());
  return clients;
}

ClientList joined(const ClientList& one, const ClientList& other) {
  ClientList all;
  std::ranges::set_union(one, other, std::back_inserter(all));
  return all;
}

ClientList without(const ClientList& clients, const ClientList& others) {
  ClientList rest;
  std::ranges::set_difference(clients, others, std::back_inserter(rest));
  return rest;
}

// RFC 9293, section 3.1.
TcpHeader tickle_segment(const InetAddress& vip, const VipClient& client) {
  TcpHeader header{};
  const auto put = [&header](std::size_t offset, std::uint32_t value) {
    header.at(offset) = static_cast<unsigned char>(value >> 8U);
    header.at(offset + 1) = static_cast<unsigned char>(value);
  };
  constexpr std::uint32_t kDataOffset = (sizeof header / 4) << 12U;
  constexpr std::uint32_t kWindow = 1024;
  put(0, client.vip_port);
  put(2, client.port);
  put(12, kDataOffset | TH_ACK);
  put(14, kWindow);
  // The pseudo-headers of IPv4 and IPv6 have the same sum.
  std::uint32_t sum = sum_of_words(vip.bytes) + sum_of_words(client.address.bytes) + IPPROTO_TCP +
                      static_cast<std::uint32_t>(header.size()) + sum_of_words(header);
  while (sum > 0xffffU) sum = (sum & 0xffffU) + (sum >> 16U);
  put(16, ~sum);
  return header;
}

} // namespace weir::watchdog
