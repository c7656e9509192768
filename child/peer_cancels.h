// Hands cancel requests on to the pgweir whose client they are for: over a connection each, as many
// to one peer at a time as the pool_size of its line in [peers], else default_pool_size, says. A
// request that cannot be delivered is lost with a line in the log, as a cancel may be.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "child/admin/census.h"
#include "child/backend/backend_services.h"
#include "child/backend/cancel.h"
#include "child/protocol/cancel_key.h"
#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/io/host_resolver.h"

namespace weir::child {

class PeerCancels {
public:
  using Over = std::function<void()>;
  explicit PeerCancels(const BackendServices& services);

  // OVER is called once, perhaps before this returns: when the peer has taken the request, or it is
  // lost.
  void forward(int peer, CancelKey key, Over over);
  void count(admin::Census& into) const {
    for (const auto& [id, peer] : peers_)
      into.peers.push_back({id, peer.active, static_cast<std::int32_t>(peer.waiting.size())});
  }

private:
  struct Request {
    CancelKey key;
    Over over;
    Monotonic since{};
    std::size_t failed_addresses = 0;
  };
  struct Peer {
    int active = 0;
    std::deque<Request> waiting;
  };
  std::size_t limit(int peer) const;
  void send(int peer, Request request);
  // Requests wait for a free connection and for the peer's address, up to cancel_wait_timeout.
  void dispatch();
  // Queues the request again if the peer has an address that it has not tried, else drops it.
  void not_delivered(int peer, Request request, const std::string& host,
                     const std::string& address);

  const BackendServices& services_;
  HostResolver hosts_;
  std::map<int, Peer> peers_;
  Timer timer_{services_.runtime.loop(), [this] { dispatch(); }};
  std::list<std::unique_ptr<CancelRequest>> requests_;
};

} // namespace weir::child
