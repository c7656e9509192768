#include "watchdog/vip/announcement.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <sys/ioctl.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"

namespace weir::watchdog {
namespace {

struct Interface {
  unsigned index = 0;
  std::array<unsigned char, ETH_ALEN> mac{};
};

bool find_interface(int socket, const std::string& device, Interface& found) {
  ifreq request{};
  device.copy(request.ifr_name, IFNAMSIZ - 1);
  found.index = ::if_nametoindex(device.c_str());
  if (found.index == 0 || ::ioctl(socket, SIOCGIFHWADDR, &request) != 0) return false;
  std::memcpy(found.mac.data(), request.ifr_hwaddr.sa_data, ETH_ALEN);
  return true;
}

template <typename Packet, typename To>
bool send_packet(int socket, const Packet& packet, const To& to) {
  return ::sendto(socket, &packet, sizeof packet, MSG_DONTWAIT,
                  reinterpret_cast<const sockaddr*>(&to), sizeof to) >= 0;
}

bool send_arp(int socket, const Interface& interface, const in_addr& address) {
  ether_arp packet{};
  packet.ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, sizeof address, 0};
  std::memcpy(packet.arp_sha, interface.mac.data(), ETH_ALEN);
  std::memcpy(packet.arp_tha, interface.mac.data(), ETH_ALEN);
  std::memcpy(packet.arp_spa, &address, sizeof address);
  std::memcpy(packet.arp_tpa, &address, sizeof address);
  sockaddr_ll to{};
  to.sll_family = AF_PACKET;
  to.sll_protocol = htons(ETH_P_ARP);
  to.sll_ifindex = static_cast<int>(interface.index);
  to.sll_halen = ETH_ALEN;
  std::memset(to.sll_addr, 0xff, ETH_ALEN);
  // Some neighbors heed only requests, others only replies.
  packet.ea_hdr.ar_op = htons(ARPOP_REQUEST);
  if (!send_packet(socket, packet, to)) return false;
  packet.ea_hdr.ar_op = htons(ARPOP_REPLY);
  return send_packet(socket, packet, to);
}

// RFC 4861, section 7.2.6. The kernel adds the checksum.
bool send_advertisement(int socket, const Interface& interface, const in6_addr& address) {
  struct {
    nd_neighbor_advert header{};
    nd_opt_hdr option{ND_OPT_TARGET_LINKADDR, 1};
    std::array<unsigned char, ETH_ALEN> mac{};
  } packet;
  packet.header.nd_na_type = ND_NEIGHBOR_ADVERT;
  packet.header.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE;
  packet.header.nd_na_target = address;
  packet.mac = interface.mac;
  sockaddr_in6 to{};
  to.sin6_family = AF_INET6;
  to.sin6_scope_id = interface.index;
  ::inet_pton(AF_INET6, "ff02::1", &to.sin6_addr);
  const int hops = 255; // receivers drop any other value
  return ::setsockopt(socket, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops) == 0 &&
         send_packet(socket, packet, to);
}

} // namespace

Status announce_address(const std::string& device, const std::string& address) {
  in_addr v4{};
  in6_addr v6{};
  const bool is_v6 = ::inet_pton(AF_INET6, address.c_str(), &v6) == 1;
  if (!is_v6) ::inet_pton(AF_INET, address.c_str(), &v4);
  const UniqueFd socket(is_v6 ? ::socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6)
                              : ::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  Interface interface;
  if (socket.valid() && find_interface(socket.get(), device, interface) &&
      (is_v6 ? send_advertisement(socket.get(), interface, v6)
             : send_arp(socket.get(), interface, v4)))
    return {};
  return fail(make_error(sqlstate::kInternalError,
                         errno == EPERM ? "pgweir lacks CAP_NET_RAW" : std::strerror(errno)));
}

} // namespace weir::watchdog
