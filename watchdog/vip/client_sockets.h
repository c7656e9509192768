// The kernel's side of client_list.h: finds the VIP's connections, and makes those of a lost holder
// reset.
#pragma once

#include <span>

#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/base/unique_fd.h"
#include "watchdog/vip/client_list.h"

namespace weir::watchdog {

// The open connections to those ports of `vip`, from the kernel's sock_diag interface. It takes no
// work from the children, and includes clients that have not logged in yet.
Result<ClientList> connected_clients(const InetAddress& vip, std::span<const std::uint16_t> ports);

// Sends each client a few tickle_segment()s within some seconds. Needs CAP_NET_RAW.
class ClientTickler {
public:
  ClientTickler(EventLoop& loop, const InetAddress& vip)
      : vip_(vip), timer_(loop, [this] { send_batch(); }) {}
  // The VIP must be on this machine until stop().
  void add(const ClientList& clients);
  void stop();

private:
  Status open_socket();
  void send_batch();

  const InetAddress vip_;
  ClientList clients_;
  std::size_t round_ = 0;
  std::size_t next_ = 0; // in this round
  UniqueFd socket_;      // only during a round, because it gets a copy of the VIP's traffic
  Timer timer_;
};

} // namespace weir::watchdog
