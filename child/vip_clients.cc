#include "child/vip_clients.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <cstring>

#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kVipClientsLook{10};

bool is_connected_to(int fd, const std::string& address) {
  sockaddr_storage local{};
  socklen_t size = sizeof local;
  in6_addr wanted{};
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&local), &size) != 0 ||
      ::inet_pton(local.ss_family, address.c_str(), &wanted) != 1)
    return false;
  if (local.ss_family == AF_INET)
    return std::memcmp(&reinterpret_cast<sockaddr_in&>(local).sin_addr, &wanted, sizeof(in_addr)) ==
           0;
  return IN6_ARE_ADDR_EQUAL(&reinterpret_cast<sockaddr_in6&>(local).sin6_addr, &wanted);
}

} // namespace

VipClients::VipClients(Runtime& runtime, SessionTable& sessions)
    : runtime_(runtime), sessions_(sessions),
      closes_at_ms_(runtime.context().mapping->watchdog().vip_closes_at_ms) {
  again_.set(runtime.loop(), [this] { close_due(); });
}

void VipClients::look() {
  const std::int64_t requested = runtime_.context().mapping->watchdog().vip_closes_at_ms;
  if (std::exchange(closes_at_ms_, requested) != requested) close_due();
}

void VipClients::close_due() {
  const bool late = monotonic_milliseconds(runtime_.loop().now()) >= closes_at_ms_;
  sessions_.resume_all();
  sessions_.for_each([&](ClientSession& session) {
    if (session.state() == ClientState::Closing ||
        !is_connected_to(session.fd(), runtime_.config().delegate_ip))
      return;
    late || session.between_transactions() ? session.shut_down() : again_.arm(kVipClientsLook);
  });
}

} // namespace weir::child
