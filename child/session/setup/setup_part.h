// Setup: pgweir's own queries on a connection, before a batch and before its release.
#pragma once

#include "child/session/routing/routing_part.h"
#include "child/session/setup/client_signal.h"
#include "child/session/setup/connection_setup.h"
#include "child/session/setup/state_probe.h"

namespace weir::child {

class SetupPart {
public:
  SetupPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing)
      : visibility(core), connection(core, tracking.effects, tracking.listen, tracking.sync,
                                     prepared.setup, visibility),
        probe(core, tracking.effects, prepared.statements), core_(core), client_(core.client),
        tracking_(tracking), routing_(routing) {}

  // Reads the parameters that code has set locally on a standby, and records the server's values
  // like SET LOCAL (rule 52). The transaction can then move to the primary.
  // Requires Transaction::has_unread_locals(), and a connection between two exchanges.
  Step capture_locals();
  // If the batch signals another client, waits until that one is found. See ClientSignal.
  Step locate_signalled(const Batch& batch);
  // Whether this connection may take the batch now. `is_plain`: ReadPath has routed the batch.
  Step check(Backend& backend, bool is_plain);
  // What the connection needs before a batch that has a plan.
  Step prepare(Backend& backend, const Batch& batch, const RoutePlan& plan);
  // Puts a query of the standby's position before an early read, if EarlyRead wants one.
  void add_position_query(Backend& backend, const Batch& batch);
  // Forwards the notifications that came with the result.
  void on_result(const Backend& backend, const InternalResult& result);
  // Next if the connections can be released, a Query that must run first, or Wait.
  Step before_release(Waiter& session);
  void next_batch() {
    signal.reset();
    connection.next_batch();
  }

  VisibilityWait visibility;
  ConnectionSetup connection;
  StateProbe probe;
  std::unique_ptr<ClientSignal> signal; // of the current batch

private:
  Step deliver_signal(Backend& backend);
  Step await_visibility(Backend& primary);

  SessionCore& core_;
  const ClientContext& client_;
  TrackingPart& tracking_;
  RoutingPart& routing_;
};

} // namespace weir::child
