#include "watchdog/vip/client_sockets.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"

namespace weir::watchdog {
namespace {

// A round may be lost while a neighbor still has the old holder's hardware address, so one follows
// each announcement of the VIP. Linux answers only one such segment in 500 ms.
constexpr std::array kPausesAfterRound{Milliseconds{600}, Milliseconds{1500}, Milliseconds{3000}};
// Keeps the bursts below the queues of the kernel and the switches.
constexpr std::size_t kTickleBatch = 100;
constexpr Milliseconds kBatchPause{2};

std::unexpected<Error> socket_error(int number) {
  return fail(make_error(sqlstate::kInternalError, std::strerror(number)));
}

sockaddr_storage socket_address(const InetAddress& address) {
  sockaddr_storage out{};
  process::socket_address(address.text(), 0, out);
  return out;
}

template <typename Value> Value read_at(const char* bytes) {
  Value value{};
  std::memcpy(&value, bytes, sizeof value);
  return value;
}

} // namespace

Result<ClientList> connected_clients(const InetAddress& vip, std::span<const std::uint16_t> ports) {
  const UniqueFd socket(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0};
  request.body.sdiag_family = static_cast<std::uint8_t>(vip.family);
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = 1U << TCP_ESTABLISHED | 1U << TCP_CLOSE_WAIT;
  if (!socket.valid() || ::send(socket.get(), &request, sizeof request, 0) < 0)
    return socket_error(errno);
  ClientList clients;
  std::vector<char> buffer(32 << 10);
  for (;;) {
    // The kernel makes each part of the dump during the call that reads the one before.
    const ssize_t count = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (count <= 0) return socket_error(errno);
    for (std::size_t at = 0; at + sizeof(nlmsghdr) <= static_cast<std::size_t>(count);) {
      const auto header = read_at<nlmsghdr>(&buffer[at]);
      const char* body = &buffer[at] + sizeof header;
      at += NLMSG_ALIGN(header.nlmsg_len);
      if (header.nlmsg_type == NLMSG_DONE || header.nlmsg_type == NLMSG_ERROR) {
        if (const int status = read_at<int>(body); status < 0) return socket_error(-status);
        std::ranges::sort(clients);
        clients.erase(std::unique(clients.begin(), clients.end()), clients.end());
        return clients;
      }
      const inet_diag_sockid id = read_at<inet_diag_msg>(body).id;
      VipClient client{{vip.family}, ntohs(id.idiag_sport), ntohs(id.idiag_dport)};
      std::memcpy(client.address.bytes.data(), &id.idiag_dst, vip.size());
      const bool is_on_vip = std::memcmp(&id.idiag_src, vip.bytes.data(), vip.size()) == 0;
      if (is_on_vip && std::ranges::count(ports, client.vip_port) > 0) clients.push_back(client);
    }
  }
}

void ClientTickler::add(const ClientList& clients) {
  if (clients.empty()) return;
  clients_ = joined(clients_, clients);
  round_ = next_ = 0;
  timer_.arm(Milliseconds::zero());
}

void ClientTickler::stop() {
  timer_.disarm();
  socket_.reset();
  clients_ = {};
}

Status ClientTickler::open_socket() {
  UniqueFd socket(::socket(vip_.family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP));
  const sockaddr_storage source = socket_address(vip_);
  if (!socket.valid() ||
      ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&source), sizeof source) != 0)
    return socket_error(errno);
  // Segments for a host that is gone wait for its ARP reply, and must not block the others.
  const int bytes = 16 << 20;
  ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
  socket_ = std::move(socket);
  return {};
}

void ClientTickler::send_batch() {
  if (const Status opened = socket_.valid() ? Status() : open_socket(); !opened) {
    log::warning("could not reset the connections of the previous holder of the virtual IP, which "
                 "needs CAP_NET_RAW: {}. Clients that wait for a reply need TCP keepalives",
                 opened.error().message);
    return stop();
  }
  for (const std::size_t end = std::min(next_ + kTickleBatch, clients_.size()); next_ < end;) {
    const VipClient& client = clients_[next_++];
    const TcpHeader segment = tickle_segment(vip_, client);
    const sockaddr_storage to = socket_address(client.address);
    // A later round repeats what fails here.
    ::sendto(socket_.get(), segment.data(), segment.size(), 0,
             reinterpret_cast<const sockaddr*>(&to), sizeof to);
  }
  if (next_ < clients_.size()) return timer_.arm(kBatchPause);
  if (round_ == kPausesAfterRound.size()) return stop();
  socket_.reset();
  next_ = 0;
  timer_.arm(kPausesAfterRound.at(round_++));
}

} // namespace weir::watchdog
