// Forwards a cancel request to every address of peer_host, because a key does not identify its
// replica. The copies have kForwardedBit, so they are not forwarded again. They carry the client's
// secret, and get no more trust than the client's own request.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "child/backend/cancel.h"
#include "child/protocol/cancel_key.h"
#include "common/base/io/host_resolver.h"
#include "common/base/spaced_reports.h"

namespace weir::child {

class ReplicaCancels {
public:
  explicit ReplicaCancels(const BackendServices& services);

  // Calls `done` once: when all replicas have taken the request, or after kTimeout. The client
  // waits for that, so a replica that is gone must not delay it for long.
  void forward(CancelKey key, std::function<void()> done);

private:
  static constexpr Milliseconds kTimeout{2000};
  static constexpr Milliseconds kLookupWait{500}; // after that, the last answer is used
  static constexpr std::size_t kMaxConnections = 200;
  static constexpr std::size_t kMaxRequests = 1000;

  struct Request {
    CancelKey key;
    std::function<void()> done;
    Monotonic since;
    std::vector<std::unique_ptr<CancelRequest>> copies{}; // empty until it is sent
    std::size_t unanswered = 0;
  };
  void advance();
  void send(Request& request, const Addresses& addresses);
  void warn(std::string_view cause);

  const BackendServices& services_;
  HostResolver resolver_;
  std::list<Request> requests_; // oldest first
  SpacedReports failures_{std::chrono::seconds(10)};
  Timer timer_{services_.runtime.loop(), [this] { advance(); }};
};

} // namespace weir::child
