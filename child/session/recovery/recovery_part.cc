#include "child/session/recovery/recovery_part.h"

#include "common/base/sqlstate.h"

namespace weir::child {

Step RecoveryPart::await_termination_cause() {
  const TerminationCheck& check = *failures.termination();
  switch (check.cause()) {
  case TerminationCheck::Cause::Unknown: return Step::park(ClientState::AwaitServerCheck);
  case TerminationCheck::Cause::Administrator: return core_.reject(check.error());
  case TerminationCheck::Cause::Shutdown: break;
  }
  return Step::Next;
}

Recovery::Verdict RecoveryPart::on_lost(Backend& backend, const Error& error, CloseCause cause) {
  client_.services.cluster.suspect(backend.node());
  const bool active = &backend == core_.connections.active();
  Recovery::Verdict verdict = failures.on_lost(backend, active, error);
  if (active && verdict.action != Recovery::Action::Retry) meter_.on_lost();
  while (verdict.action == Recovery::Action::Completed && !core_.names.nothing_pending())
    core_.names.succeeded(backend);
  pooling_.close(backend, cause);
  return verdict;
}

Recovery::Verdict RecoveryPart::on_acquire_failed(int node, const AcquireFailure& failure) {
  if (node != client_.nodes().primary && failure.kind != AcquireFailure::Kind::Overload) {
    balancer_.forget(node);
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
  }
  return failures.on_acquire_failed(node, failure, core_.wait_deadline());
}

Recovery::Verdict RecoveryPart::refuse(Error error, bool on_server) {
  meter_.on_refused(core_.reader.batch());
  core_.cancel.set_postponed(false);
  return failures.refuse(std::move(error), on_server);
}

bool RecoveryPart::on_setup_lost() {
  core_.attempt.choose_again();
  const bool may_retry = core_.attempt.count_failure();
  const bool batch_waits = core_.reader.has_batch() && !commit.pending();
  if (batch_waits && may_retry) client_.services.runtime.count_retry(RetryCause::ConnectionLost);
  return may_retry || !batch_waits;
}

void RecoveryPart::on_setup_failed(Backend& backend, bool skips_node) {
  const CloseCause cause = backend.tainted().value_or(CloseCause::SetupFailed);
  if (skips_node) core_.attempt.exclude(backend.node());
  client_.services.runtime.count_retry(cause == CloseCause::OutsideDdl ? RetryCause::OutsideDdl
                                                                       : RetryCause::SetupFailed);
  core_.attempt.choose_again();
  pooling_.close(backend, cause);
}

// The batch is then answered as in any lost transaction.
void RecoveryPart::drop_transaction(Error error) {
  core_.connections.at(core_.transaction.node())->give_up(error, CloseCause::NodeChanged);
  core_.transaction.on_lost(std::move(error));
}

// The client gets the status of its transaction, not the standby's. If it has seen an error, the
// transaction must fail on the primary too.
SetupQueryPtr RecoveryPart::finish_aside(bool failed, const std::function<void(Outcome)>& finish) {
  const auto report = [this, failed, finish] {
    if (failed) core_.transaction.fail();
    core_.output.ready(core_.transaction.status());
    finish(core_.exchange.retains() ? Outcome::Relayed : Outcome::Local);
  };
  Backend* primary = core_.connections.at(core_.transaction.node());
  if (!failed || primary == nullptr) {
    report();
    return nullptr;
  }
  auto query = setup_sql(
      *primary, "ROLLBACK TO SAVEPOINT \"pgweir: a read beside this block failed\"",
      [report](InternalResult& result) {
        if (!result.lost && result.status != 'E') {
          result.error = make_fatal(
              sqlstate::kProtocolViolation,
              "the server did not abort the transaction after a read failed on a standby");
          return SetupOutcome::Disconnect;
        }
        report();
        return SetupOutcome::Continue;
      });
  query->handles_loss = true;
  return query;
}

bool RecoveryPart::on_nodes_changed(bool grown) {
  balancer_.on_nodes_changed(grown);
  // A batch that has chosen a drained node, but has not started there, chooses again.
  const int node =
      core_.connections.acquiring() ? core_.connections.requested_node() : core_.attempt.node();
  if (!client_.nodes().has(node) || !client_.node(node).drain.active()) return false;
  if (nodes.busy_on(node) != nullptr || commit.pending() || core_.closing()) return false;
  core_.attempt.choose_again();
  if (!core_.connections.acquiring()) return false;
  core_.connections.withdraw();
  return true;
}

// Such a lock is the startup process's, so the read would wait as long as replay does.
bool RecoveryPart::leave_blocked_standby() {
  const Cluster& cluster = client_.services.cluster;
  if (client_.standby_only || core_.closing() || cluster.blocked_standbys().none()) return false;
  Backend* waiter = core_.connections.find([&](Backend& one) {
    const bool may_leave = cluster.blocked_standbys().test(static_cast<std::size_t>(one.node())) &&
                           one.alive() && failures.can_repeat_request(one);
    if (!may_leave || one.pid == 0) return false;
    const shmem::Observation seen = cluster.observation(one.node());
    return std::ranges::count(seen.blocked_replay.lock_waiters, one.pid) > 0;
  });
  if (waiter == nullptr) return false;
  client_.services.detached_cancels.start(*waiter);
  waiter->give_up(make_error(sqlstate::kConnectionFailure,
                             fmt::format("the replay of {} is blocked", waiter->name())),
                  CloseCause::ReplayBlocked);
  return true;
}

bool RecoveryPart::follow_nodes() {
  if (nodes.drop_failed() || leave_blocked_standby()) return false;
  if (core_.phase == ClientState::Preparing || core_.connections.acquiring()) return true;
  // See RequestLoop::examine_moved_primary(). No lookup can save a session that has temporary
  // objects.
  close_outdated(tracking_.effects.awaits_catalog() &&
                 !tracking_.effects.pins().has(Pin::Temporary));
  while (Backend* standby = nodes.unusable_standby())
    pooling_.close(*standby, CloseCause::NodeChanged);
  return true;
}

// Connections to a node's old address, and a transaction that stays read-only on a promoted
// standby.
void RecoveryPart::close_outdated(bool keep_primary) {
  nodes.drop_moved(keep_primary);
  if (Backend* promoted = core_.closing() ? nullptr : nodes.promoted_standby()) {
    core_.transaction.detach();
    pooling_.close(*promoted, CloseCause::NodeChanged);
  }
}

bool RecoveryPart::leave_former_standby() {
  if (!core_.exchange.at_sync_point() || !nodes.drop_former_standby()) return false;
  if (core_.attempt.node() >= 0) core_.attempt.exclude(core_.attempt.node());
  return true;
}

Step RecoveryPart::cancel_waiting() {
  // The transaction must fail on its server too.
  const Backend* open =
      core_.transaction.on_primary() ? core_.connections.at(core_.transaction.node()) : nullptr;
  const bool brief = is_one_of(core_.phase, ClientState::AwaitSignal, ClientState::AwaitListener,
                               ClientState::AwaitReplay, ClientState::AwaitServerCheck);
  if (brief && open != nullptr && core_.exchange.at_sync_point() &&
      !core_.connections.is_busy(*open))
    return core_.reject(canceled_by_user());
  return Step::refuse(canceled_by_user());
}

void RecoveryPart::cancel_running(const std::function<void()>& done) {
  tracking_.sync.on_cancel();
  if (failures.may_await_standby()) core_.connections.active()->commit_canceled = true;
  if (!core_.cancel.in_progress() && !core_.exchange.at_sync_point()) {
    core_.cancel.request(done);
  } else if (core_.exchange.idle()) {
    core_.cancel.set_postponed(core_.reader.has_input() &&
                               (core_.cancel.in_progress() ||
                                core_.phase == ClientState::Preparing || core_.reader.has_batch()));
  }
}

// A server notices a closed connection only when it next writes.
void RecoveryPart::abort_work() {
  const SetupQuery* query = core_.runner.foreground();
  if (query == nullptr && core_.exchange.at_sync_point()) return;
  Backend& backend = query != nullptr ? query->backend : *core_.connections.active();
  client_.services.detached_cancels.start(backend);
  pooling_.close(backend, CloseCause::ClientEnded);
}

// Canceling a commit's wait for a standby makes its rows visible, and a retry could rely on them.
Error RecoveryPart::on_timeout(Error error) {
  if (!failures.may_await_standby()) {
    abort_work();
    return error;
  }
  error.sqlstate = sqlstate::kTransactionResolutionUnknown;
  // The second sentence of time_error()'s detail would say the opposite.
  if (const std::size_t end = error.detail.rfind("\". "); end != std::string::npos)
    error.detail.resize(end + 2);
  error.hint = "The request was not canceled, because of synchronous_mode, and may still commit.";
  return error;
}

bool RecoveryPart::client_is_gone(int fd, Monotonic now) {
  return core_.half_close.active() && failures.has_cancellable_work() &&
         core_.half_close.is_gone(fd, core_.output, core_.parameters.value("server_encoding"), now);
}

void RecoveryPart::on_end() {
  core_.connections.withdraw();
  if (failures.has_cancellable_work()) abort_work();
  // A cancel request that is on its way must not hit the next client.
  Backend* active = core_.connections.active();
  const bool in_request =
      !core_.exchange.at_sync_point() || core_.output.mid_message() || core_.reader.mid_message();
  if (active != nullptr && (in_request || core_.cancel.in_progress()))
    pooling_.close(*active, in_request ? CloseCause::ClientEnded : CloseCause::Canceled);
  core_.cancel.abandon();
  core_.connections.release_all();
  failures.forget_termination();
}

} // namespace weir::child
