#include "child/peer_cancels.h"

#include <algorithm>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/config/config.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxActive = 100; // where nothing says less: each is a descriptor
constexpr std::size_t kMaxWaiting = 1000;
constexpr Milliseconds kPeerLookAgain{10};

} // namespace

PeerCancels::PeerCancels(const BackendServices& services)
    : services_(services), hosts_(services.runtime.loop()) {}

std::size_t PeerCancels::limit(int peer) const {
  const auto line = services_.runtime.config().settings.peers.find(peer);
  std::int64_t size = services_.runtime.config().default_pool_size;
  if (line != services_.runtime.config().settings.peers.end() && line->second.pool_size)
    size = *line->second.pool_size;
  return size > 0 ? std::min(kMaxActive, static_cast<std::size_t>(size)) : kMaxActive;
}

void PeerCancels::forward(int peer, CancelKey key, Over over) {
  Peer& target = peers_[peer];
  if (target.waiting.size() >= kMaxWaiting) {
    log::warning("dropped a cancel request for peer {}: too many requests are queued for that peer",
                 peer);
    return over();
  }
  target.waiting.push_back({key, std::move(over), services_.runtime.loop().now()});
  timer_.arm(Milliseconds::zero());
}

void PeerCancels::dispatch() {
  const config::Config& config = services_.runtime.config();
  const std::chrono::seconds timeout(config.cancel_wait_timeout);
  hosts_.set_max_ttl(std::chrono::seconds(config.dns_max_ttl));
  for (auto& [peer, target] : peers_) {
    const auto line = config.settings.peers.find(peer);
    while (!target.waiting.empty()) {
      const bool late = timeout.count() > 0 &&
                        services_.runtime.loop().now() - target.waiting.front().since >= timeout;
      const bool resolving =
          line != config.settings.peers.end() && hosts_.pending(line->second.host.value_or(""));
      if (!late && (resolving || static_cast<std::size_t>(target.active) >= limit(peer))) {
        timer_.arm(kPeerLookAgain);
        break;
      }
      Request request = std::move(target.waiting.front());
      target.waiting.pop_front();
      if (late) {
        log::info("dropped a cancel request for peer {}: cancel_wait_timeout expired", peer);
        request.over();
      } else {
        send(peer, std::move(request));
      }
    }
  }
}

void PeerCancels::send(int peer, Request request) {
  const auto line = services_.runtime.config().settings.peers.find(peer);
  if (line == services_.runtime.config().settings.peers.end())
    return request.over(); // gone while it waited
  const std::string host = line->second.host.value_or(std::string());
  const std::string address = hosts_.address(host);
  const auto port = static_cast<int>(line->second.port.value_or(services_.runtime.config().port));
  const auto slot = requests_.emplace(requests_.end());
  const auto ended = [this, peer, slot, request, host, address](bool delivered) {
    services_.runtime.loop().destroy_later(std::move(*slot));
    requests_.erase(slot);
    --peers_[peer].active;
    dispatch();
    delivered ? request.over() : not_delivered(peer, request, host, address);
  };
  if (!address.empty())
    *slot = CancelRequest::start_at(services_, address, port, request.key, ended);
  if (*slot == nullptr) {
    requests_.erase(slot);
    return not_delivered(peer, std::move(request), host, address);
  }
  ++peers_[peer].active;
}

void PeerCancels::not_delivered(int peer, Request request, const std::string& host,
                                const std::string& address) {
  hosts_.failed(host, address);
  if (++request.failed_addresses < hosts_.addresses(host).size()) {
    peers_[peer].waiting.push_front(std::move(request));
    return timer_.arm(Milliseconds::zero());
  }
  log::warning("could not forward a cancel request to peer {} (host \"{}\")", peer, host);
  request.over();
}

} // namespace weir::child
