// Recovery: how a session goes on after an error, a lost connection or a change of the nodes.
#pragma once

#include "child/session/pooling/pooling_part.h"
#include "child/session/recovery/node_changes.h"
#include "child/session/recovery/recovery.h"
#include "child/session/recovery/restart_rule.h"

namespace weir::child {

class RecoveryPart {
public:
  RecoveryPart(SessionCore& core, TrackingPart& tracking, RoutingPart& routing,
               StatisticsPart& statistics, PoolingPart& pooling)
      : commit(core), restart(core), crashes(core),
        failures(core, tracking.effects, commit, crashes),
        nodes(core, tracking.effects, tracking.writes), core_(core), client_(core.client),
        tracking_(tracking), balancer_(routing.balancer), meter_(statistics.meter),
        pooling_(pooling) {}

  Step on_batch() {
    restart.on_batch();
    if (Step step = failures.termination() != nullptr ? await_termination_cause() : Step::Next;
        step != Step::Next)
      return step;
    return crashes.has_losses() ? crashes.review() : Step::Next;
  }
  void next_batch() {
    failures.forget_termination();
    crashes.next_batch();
  }

  // Closes the connection. `cause` applies if it is still open.
  Recovery::Verdict on_lost(Backend& backend, const Error& error, CloseCause cause);
  Recovery::Verdict on_acquire_failed(int node, const AcquireFailure& failure);
  Recovery::Verdict refuse(Error error, bool on_server);
  // A setup query has lost its connection. False if the batch has used up its retries.
  bool on_setup_lost();
  // Closes the connection, so that the batch starts again on another one.
  void on_setup_failed(Backend& backend, bool skips_node);
  void drop_transaction(Error error);
  // Ends a read aside and calls `finish`: at once, or after the returned query.
  SetupQueryPtr finish_aside(bool failed, const std::function<void(Outcome)>& finish);

  // True if the batch has left the queue of a drained node.
  bool on_nodes_changed(bool grown);
  // Gives up the connections that the nodes' new states forbid. False if it must be called again.
  bool follow_nodes();
  void close_outdated(bool keep_primary);
  // For the standby route. True if the batch must be routed again.
  bool leave_former_standby();

  // A cancel request for a batch that waits, and for any other. See QueryCancel for `done`.
  Step cancel_waiting();
  void cancel_running(const std::function<void()>& done);
  // Cancels what runs on a server, and closes that connection.
  void abort_work();
  // Returns the error with which to disconnect the client.
  Error on_timeout(Error error);
  // A client that has closed its sending side has left, and its statement can be canceled.
  bool client_is_gone(int fd, Monotonic now);
  // Gives up all connections.
  void on_end();

  CommitResolver commit;
  RestartRule restart;
  CrashGuard crashes;
  Recovery failures;
  NodeChanges nodes;

private:
  Step await_termination_cause();
  bool leave_blocked_standby();

  SessionCore& core_;
  const ClientContext& client_;
  TrackingPart& tracking_;
  ReadBalancer& balancer_;
  StatementMeter& meter_;
  PoolingPart& pooling_;
};

} // namespace weir::child
