// Setup: pgweir's own queries on a connection, before a batch and before its release.
#pragma once

#include "child/session/routing/routing_part.h"
#include "child/session/setup/client_signal.h"
#include "child/session/setup/connection_setup.h"
#include "child/session/setup/state_probe.h"

namespace weir::child {

struct SetupComponents {
  SetupComponents(SessionCore& core, TrackingComponents& tracking, PreparedComponents& prepared)
      : visibility(core), connection(core, tracking.effects, tracking.listen, tracking.sync,
                                     prepared.setup, visibility),
        probe(core, tracking.effects, prepared.statements) {}

  VisibilityWait visibility;
  ConnectionSetup connection;
  StateProbe probe;
  std::unique_ptr<ClientSignal> signal; // of the current batch
};

class SetupPart : SetupComponents {
public:
  SetupPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing)
      : SetupComponents(core, tracking.components(), prepared.components()), core_(core),
        client_(core.client), tracking_(tracking.components()), routing_(routing.components()) {}
  SetupComponents& components() { return *this; }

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
  // See ConnectionSetup.
  void end_unused_anchor() { connection.end_unused_anchor(); }
  SetupQueryPtr roll_back_abandoned() const { return connection.roll_back_abandoned(); }
  SetupQueryPtr keep_tied_standby() const { return connection.keep_tied_standby(); }
  // Next if the connections can be released, a Query that must run first, or Wait.
  Step before_release(Waiter& session);
  void on_lost() { signal.reset(); }
  void next_batch() {
    signal.reset();
    connection.next_batch();
  }

private:
  Step deliver_signal(Backend& backend);
  Step await_visibility(Backend& primary);

  SessionCore& core_;
  const ClientContext& client_;
  TrackingComponents& tracking_;
  RoutingComponents& routing_;
};

} // namespace weir::child
