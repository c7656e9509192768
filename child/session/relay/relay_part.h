// The relay: sends any batch to its server, and the replies to the client.
#pragma once

#include "child/session/recovery/recovery_part.h"
#include "child/session/relay/batch_sender.h"
#include "child/session/relay/reply_relay.h"

namespace weir::child {

class RelayPart {
public:
  RelayPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing,
            SetupPart& setup, StatisticsPart& statistics, PoolingPart& pooling,
            RecoveryPart& recovery)
      : sender(core, tracking.effects, tracking.writes, prepared.statements, prepared.mapper,
               tracking.sync, recovery.commit, statistics.meter, prepared.types),
        replies(core, prepared.mapper, recovery.failures, tracking.listen, tracking.effects,
                tracking.writes, prepared.statements, recovery.commit, statistics.meter,
                prepared.types),
        core_(core), client_(core.client), tracking_(tracking), prepared_(prepared),
        routing_(routing), setup_(setup), meter_(statistics.meter), pooling_(pooling),
        recovery_(recovery) {}

  // The client has sent more. True if the batch that was kept for a retry must be given up now.
  bool on_input();
  // No further message of the client may be read now.
  bool blocks_input() const;
  bool is_withholding() const { return prepared_.types.is_withholding(); }
  // Handles the next piece of input. Next: there is a batch to serve.
  Step read();
  // The client may expect a reply to what it has sent so far.
  bool owes_replies() const;

  // For any batch. False if an invariant is violated.
  [[nodiscard]] bool activate(Backend& backend, const BackendUser& user);
  void before_send(const Backend& backend, const Batch& batch, const RoutePlan& plan);
  void send(Backend& backend, Batch& batch, const RoutePlan& plan);

  bool in_prelude() const { return tracking_.sync.in_prelude(); }
  // After Refused, the connection is closed and a retry is prepared.
  PreludeAnswers::Step read_prelude(Backend& backend, Bytes bytes);
  // True if the batch need not be kept any longer.
  bool on_prelude_done();

  // See ReplyRelay.
  auto feed(Backend& backend, Bytes bytes) {
    if (&backend != core_.connections.active()) return replies.feed_idle(backend, bytes);
    routing_.balancer.on_reply(backend.node());
    return replies.feed(backend, bytes);
  }
  // At ReadyForQuery. Relayed or Retry.
  Outcome on_ready(Backend& backend);
  // After all that one read of the socket has brought.
  void on_fed(Backend& backend, const BackendUser& user);

  BatchSender sender;
  ReplyRelay replies;

private:
  Step await_sync();

  SessionCore& core_;
  const ClientContext& client_;
  TrackingPart& tracking_;
  PreparedPart& prepared_;
  RoutingPart& routing_;
  const SetupPart& setup_;
  StatementMeter& meter_;
  PoolingPart& pooling_;
  RecoveryPart& recovery_;
};

} // namespace weir::child
