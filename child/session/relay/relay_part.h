// The relay: sends any batch to its server, and the replies to the client.
#pragma once

#include "child/session/recovery/recovery_part.h"
#include "child/session/relay/batch_sender.h"
#include "child/session/relay/reply_relay.h"

namespace weir::child {

struct RelayComponents {
  RelayComponents(SessionCore& core, TrackingComponents& tracking, PreparedComponents& prepared,
                  RecoveryComponents& recovery, StatementMeter& meter)
      : sender(core, tracking.effects, tracking.writes, prepared.statements, prepared.mapper,
               tracking.sync, recovery.commit, meter, prepared.types),
        replies(core, prepared.mapper, recovery.failures, tracking.listen, tracking.effects,
                tracking.writes, prepared.statements, recovery.commit, meter, prepared.types) {}

  BatchSender sender;
  ReplyRelay replies;
};

class RelayPart : RelayComponents {
public:
  RelayPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing,
            SetupPart& setup, StatisticsPart& statistics, PoolingPart& pooling,
            RecoveryPart& recovery)
      : RelayComponents(core, tracking.components(), prepared.components(), recovery.components(),
                        statistics.components().meter),
        core_(core), client_(core.client), tracking_(tracking.components()),
        prepared_(prepared.components()), routing_(routing.components()),
        setup_(setup.components()), meter_(statistics.components().meter), pooling_(pooling),
        recovery_(recovery.components()) {}
  RelayComponents& components() { return *this; }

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
  // For a batch that has a plan.
  void send(Backend& backend, Batch& batch, const RoutePlan& plan);

  bool in_prelude() const { return tracking_.sync.in_prelude(); }
  // After Refused, the connection is closed and a retry is prepared.
  PreludeAnswers::Step read_prelude(Backend& backend, Bytes bytes);
  // True if the batch need not be kept any longer.
  bool on_prelude_done();

  // See ReplyRelay for these four.
  auto feed(Backend& backend, Bytes bytes) {
    if (&backend != core_.connections.active()) return replies.feed_idle(backend, bytes);
    routing_.balancer.on_reply(backend.node());
    return replies.feed(backend, bytes);
  }
  Error take_error() { return replies.take_error(); }
  CloseCause loss_cause() const { return replies.loss_cause(); }
  std::size_t session_memory() const { return replies.session_memory(); }
  // Sets the client's startup values again, writes ReadyForQuery and calls `done`.
  SetupQueryPtr restore_startup(Backend& backend, std::function<void()> done);
  // At ReadyForQuery. Relayed or Retry.
  Outcome on_ready(Backend& backend);
  // After all that one read of the socket has brought.
  void on_fed(Backend& backend, const BackendUser& user);

private:
  Step await_sync();

  SessionCore& core_;
  const ClientContext& client_;
  TrackingComponents& tracking_;
  PreparedComponents& prepared_;
  RoutingComponents& routing_;
  const SetupComponents& setup_;
  StatementMeter& meter_;
  PoolingPart& pooling_;
  RecoveryComponents& recovery_;
};

} // namespace weir::child
