#include "child/vip_clients.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/sockios.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cstring>

#include "child/runtime/socket_end.h"
#include "common/base/io/inet_address.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kVipClientsLook{20};
constexpr Milliseconds kLeftoverLook{1000}; // for an address that is not removed

// The VIP in 32-bit words, if it is of the socket's family.
struct VipWords {
  VipWords(int fd, const std::string& address) {
    socklen_t size = sizeof local;
    if (::getsockname(fd, reinterpret_cast<sockaddr*>(&local), &size) == 0 &&
        ::inet_pton(local.ss_family, address.c_str(), words.data()) == 1)
      count = local.ss_family == AF_INET ? 1 : words.size();
  }
  bool is_local_address() {
    const void* bytes = &reinterpret_cast<sockaddr_in6&>(local).sin6_addr;
    if (local.ss_family == AF_INET) bytes = &reinterpret_cast<sockaddr_in&>(local).sin_addr;
    return count > 0 && std::memcmp(bytes, words.data(), count * sizeof words[0]) == 0;
  }

  sockaddr_storage local{};
  std::array<std::uint32_t, 4> words{};
  std::size_t count = 0;
};

// A client repeats a SYN that gets no answer, and so reaches the next holder without an error.
void ignore_new_connections(int listener, const std::string& address) {
  const VipWords vip(listener, address);
  if (vip.count == 0) return;
  constexpr std::uint32_t kTcpFlags = 13;
  const std::size_t destination =
      vip.count == 1 ? offsetof(iphdr, daddr) : offsetof(ip6_hdr, ip6_dst);
  std::vector<sock_filter> program;
  const auto accept_unless = [&program](int test, std::uint32_t value) {
    program.push_back({static_cast<std::uint16_t>(BPF_JMP | test | BPF_K), 1, 0, value});
    program.push_back({BPF_RET | BPF_K, 0, 0, UINT32_MAX});
  };
  // Accepted sockets inherit the filter, so it must let all other segments pass.
  program.push_back({BPF_LD | BPF_B | BPF_ABS, 0, 0, kTcpFlags});
  accept_unless(BPF_JSET, TH_SYN);
  for (std::size_t i = 0; i < vip.count; ++i) {
    const int offset = SKF_NET_OFF + static_cast<int>(destination + i * sizeof vip.words[0]);
    program.push_back({BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<std::uint32_t>(offset)});
    accept_unless(BPF_JEQ, ntohl(vip.words.at(i)));
  }
  program.push_back({BPF_RET | BPF_K, 0, 0, 0});
  const sock_fprog filter{static_cast<unsigned short>(program.size()), program.data()};
  // Without it, new clients are accepted and closed.
  ::setsockopt(listener, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter);
}

// Lets the last error reach the client even if this machine has already lost the address. It needs
// CAP_NET_ADMIN or CAP_NET_RAW.
void allow_foreign_source(int fd) {
  const int on = 1;
  ::setsockopt(fd, IPPROTO_IP, IP_TRANSPARENT, &on, sizeof on);
}

bool has_unsent_bytes(int fd) {
  int bytes = 0;
  return ::ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

} // namespace

void VipClients::look() {
  const config::Config& config = runtime_.config();
  if (!config.use_watchdog || config.delegate_ip.empty()) return;
  const std::int64_t requested = runtime_.context().mapping->watchdog().vip_closes_at_ms;
  if (std::exchange(closes_at_ms_, requested) == requested) return;
  for (const process::ListenSocket& socket : *runtime_.context().sockets) {
    const int unused = 0;
    if (requested != 0) {
      ignore_new_connections(socket.fd.get(), config.delegate_ip);
    } else {
      ::setsockopt(socket.fd.get(), SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused);
    }
  }
  if (requested == 0) {
    sessions_.for_each([](ClientSession& session) { session.end_after_transaction(false); });
    return again_.disarm();
  }
  close_due();
}

void VipClients::close_due() {
  // A connection may still be in the accept queue, or on its way from another child.
  const Milliseconds overdue(monotonic_milliseconds(runtime_.loop().now()) - closes_at_ms_);
  again_.arm(overdue < kLeftoverLook ? kVipClientsLook : kLeftoverLook);
  const bool late = overdue >= Milliseconds::zero();
  const auto is_on_vip = [this](int fd) {
    const std::string& vip = runtime_.config().delegate_ip;
    if (const auto relay = relay_of(fd))
      return InetAddress::parse(relay->local.address) == InetAddress::parse(vip);
    return VipWords(fd, vip).is_local_address();
  };
  sessions_.resume_if(
      [&](const Sleepers::Asleep& client) { return is_on_vip(client.socket.fd()); });
  bool found = false;
  sessions_.for_each([&](ClientSession& session) {
    if (session.state() == ClientState::Closing || !is_on_vip(session.fd())) return;
    found = true;
    allow_foreign_source(session.fd());
    session.end_after_transaction(true);
    const bool is_busy = session.has_open_work() || has_unsent_bytes(session.fd());
    if (late || session.is_console() || !is_busy) session.shut_down();
  });
  // If none was found, the errors of the last look have been sent by now.
  const process::RoleContext& context = runtime_.context();
  const std::int64_t closed_for = found ? 0 : closes_at_ms_;
  if (context.mapping->child_row(context.slot).vip_closed_for.exchange(closed_for) != closed_for)
    context.wakes->at(process::RoleContext::kWatchdogWake).notify();
}

} // namespace weir::child
