#include "child/replica_cancels.h"

#include "common/base/log.h"
#include "common/config/config.h"

namespace weir::child {

ReplicaCancels::ReplicaCancels(const BackendServices& services)
    : services_(services), resolver_(services.runtime.loop()) {
  const config::Config& config = services.runtime.config();
  resolver_.set_resolv_conf(config.resolve_path(config.resolv_conf));
  resolver_.set_max_ttl(std::chrono::seconds(1)); // a rollout changes the addresses
}

void ReplicaCancels::forward(CancelKey key, std::function<void()> done) {
  if (requests_.size() >= kMaxRequests) {
    warn("too many requests are waiting");
    return done();
  }
  requests_.push_back({key, std::move(done), services_.runtime.loop().now()});
  timer_.arm(Milliseconds::zero());
}

void ReplicaCancels::advance() {
  constexpr Milliseconds kPoll{5};
  const std::string& host = services_.runtime.config().peer_host;
  const bool is_resolving = resolver_.refreshing(host);
  const Addresses addresses = resolver_.addresses(host);
  std::size_t connections = 0;
  requests_.remove_if([&](Request& request) {
    const auto age = services_.runtime.loop().now() - request.since;
    const bool may_send = connections < kMaxConnections && (!is_resolving || age >= kLookupWait);
    if (request.copies.empty() && may_send) send(request, addresses);
    connections += request.unanswered;
    const bool is_answered = !request.copies.empty() && request.unanswered == 0;
    if (!is_answered && age < kTimeout) return false;
    if (!is_answered) warn(addresses.empty() ? "the name has no address" : "timeout expired");
    request.done();
    return true;
  });
  if (!requests_.empty()) timer_.arm(kPoll);
}

void ReplicaCancels::send(Request& request, const Addresses& addresses) {
  for (const std::string& address : addresses) {
    const auto on_end = [this, &request, address](bool delivered) {
      --request.unanswered;
      if (!delivered) warn("could not connect to " + address);
    };
    ++request.unanswered;
    auto started = CancelRequest::start_at(
        services_, address, static_cast<int>(services_.runtime.config().port),
        {request.key.pid | kForwardedBit, request.key.secret}, on_end);
    if (started == nullptr) on_end(false);
    request.copies.push_back(std::move(started));
  }
}

void ReplicaCancels::warn(std::string_view cause) {
  if (failures_.happened(services_.runtime.loop().now()))
    log::warning("could not forward a cancel request to every replica of peer_host \"{}\": {}",
                 services_.runtime.config().peer_host, cause);
}

} // namespace weir::child
