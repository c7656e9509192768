// route = standby: chooses the one server of such a session. A batch waits if there is none, or if
// that server lacks what the batch must see. Only standby_fallback leads to the primary.
#pragma once

#include "child/session/routing/read_balancer.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

class StandbyRoute {
public:
  StandbyRoute(const SessionCore& core, const TrackingPart& tracking, ReadBalancer& balancer)
      : core_(core), client_(core.client), tracking_(tracking), balancer_(balancer) {}

  // Why a new client cannot have this route.
  std::optional<Error> login_refusal() const;
  // The session would lose nothing with its connections. Also for sessions of the other routes.
  bool can_change_server() const;
  // It has a node, or waits for a standby to catch up, or has neither.
  ReadBalancer::Choice choose();
  // For a batch whose last choice had no node.
  static Error timeout_error(bool lags);
  static Error statement_timeout_error();
  static Error snapshot_error();

private:
  ReadBalancer::Choice choose_among(const lb::NodeSet& usable);
  ReadBalancer::Choice use_or_await(int node) const;

  const SessionCore& core_;
  const ClientContext& client_;
  const TrackingPart& tracking_;
  ReadBalancer& balancer_;
};

// `fd` is a client's TCP or Unix socket.
bool is_on_port(int fd, std::int64_t port);

} // namespace weir::child
