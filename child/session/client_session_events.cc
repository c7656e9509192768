#include "child/session/client_session.h"

#include "child/backend/role_finder.h"
#include "child/console/console_client.h"
#include "child/protocol/statement_identity.h"
#include "child/session/routing/admission.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

Error canceled_by_user() {
  return make_error(sqlstate::kQueryCanceled, "canceling statement due to user request");
}

} // namespace

void ClientSession::on_drained() {
  for (const auto& backend : core_.connections.all()) backend->resume_reading();
  resume();
}

ClientSession::Step ClientSession::wait(ClientState reason) {
  set_phase(reason);
  client_.services.waiters.wait(*this);
  return Step::Wait;
}

ClientSession::Step ClientSession::await_shared_read() {
  set_phase(ClientState::Sharing);
  return Step::Wait;
}

void ClientSession::serve_again_soon() {
  set_phase(ClientState::Idle);
  scheduler_.run_soon();
}

void ClientSession::on_channel_offered() {
  core_.connections.withdraw();
  set_phase(ClientState::Idle);
  run();
}

// Without an awaited standby, it waits for a sample that follows its arrival.
ClientSession::Step ClientSession::await_replay(const lb::Placement& placement, int drawn) {
  core_.attempt.note_arrival();
  core_.attempt.on_awaits_replay(drawn);
  if (placement.waits()) core_.attempt.fix_writes(client_.services.resolver.epoch());
  routing_.load.stop();
  set_phase(ClientState::AwaitReplay);
  const std::int64_t sample_us = placement.waits()
                                     ? routing_.causal.needed_sample_us(placement.awaited)
                                     : core_.attempt.arrived_at_us();
  client_.services.replay_queue.wait(*this, sample_us, ReplayQueue::Kind::Timed, placement.wait);
  return Step::Wait;
}

ClientSession::Step ClientSession::apply_limits(const Batch& batch) {
  std::optional<Error> error = routing_.limits.admit(batch);
  if (!error) return Step::Next;
  if (!core_.exchange.idle()) return await_replies();
  // A Sync has no effect inside a transaction, or after messages that have only prepared.
  // Otherwise it would commit the earlier statements, and refuse() disconnects the client.
  const bool is_in_transaction = !core_.transaction.idle() && !core_.state.block().empty();
  const bool may_sync = is_in_transaction || !core_.exchange.completed_any();
  if (!core_.exchange.at_sync_point() && may_sync) {
    routing_.limits.keep_refusal(std::move(*error)); // the Sync may close its portal
    return add_sync();
  }
  if (!core_.exchange.at_sync_point())
    error->detail = "The earlier statements of the request were rolled back.";
  core_.attempt.on_shed();
  ++client_.services.runtime.context().mapping->status().limit_refusals;
  return reject(std::move(*error));
}

// What already runs counts against a new limit, and what waits for a connection is judged again.
void ClientSession::limits_changed() {
  statistics_.meter.each_running(
      [this](const FactsPtr& facts) { routing_.limits.on_running(digest_of(facts).fingerprint); });
  const bool is_queued = core_.connections.acquiring() && !recovery_.commit.pending();
  if (!is_queued || !routing_.limits.needs_review(core_.reader.batch())) return;
  core_.connections.withdraw();
  serve_again_soon();
}

ClientSession::Step ClientSession::await_termination_cause() {
  const TerminationCheck& check = *recovery_.failures.termination();
  switch (check.cause()) {
  case TerminationCheck::Cause::Unknown: return wait(ClientState::AwaitServerCheck);
  case TerminationCheck::Cause::Administrator: return reject(check.error());
  case TerminationCheck::Cause::Shutdown: break;
  }
  return Step::Next;
}

// The admit step of a read whose standby has not caught up.
ClientSession::Step ClientSession::admit_lagging(const Router::Choice& choice,
                                                 const RoutePlan& plan) {
  const bool falls_back = choice.node == client_.nodes().primary;
  if (choice.waits()) return await_replay(choice, choice.drawn);
  if (is_admitted(client_, core_.transaction, choice.node)) {
    if (falls_back) core_.attempt.override_reason(lb::Reason::NotReplayed);
    return Step::Next;
  }
  // A standby may catch up before there is a primary.
  core_.attempt.note_arrival();
  core_.attempt.on_awaits_replay(choice.drawn);
  client_.services.replay_queue.wait(*this, core_.attempt.arrived_at_us(),
                                     ReplayQueue::Kind::Untimed);
  return await_admission(plan);
}

ClientSession::Step ClientSession::check_replay(Backend& backend) {
  routing_.load.stop();
  ReplayCheck::Next next = routing_.replay_check.next(backend);
  if (next.query != nullptr) return start(std::move(next.query));
  if (next.retry_at_us == 0) return Step::Restart;
  core_.attempt.on_awaits_replay(core_.attempt.drawn());
  set_phase(ClientState::AwaitReplay);
  client_.services.replay_queue.sleep(*this, next.retry_at_us);
  return Step::Wait;
}

// The primary's pool may stay full for much longer than the standbys lag. The read keeps its place
// in that queue meanwhile, because they may never catch up.
void ClientSession::watch_standbys() {
  constexpr std::int64_t kPeriodUs = 100'000;
  core_.attempt.note_arrival();
  // At a multiple of the period, one alarm wakes all such reads.
  const std::int64_t periods = monotonic_microseconds(client_.now()) / kPeriodUs;
  client_.services.replay_queue.sleep(*this, (periods + 1) * kPeriodUs);
}

void ClientSession::review_lag_fallback() {
  if (!core_.attempt.is_lag_fallback() || recovery_.commit.pending()) return;
  if (!routing_.causal.standby_has_caught_up()) return watch_standbys();
  core_.connections.withdraw();
  core_.attempt.cancel_lag_fallback();
  serve_again_soon();
}

void ClientSession::resume_read() {
  if (phase_ == ClientState::AwaitBackend) return review_lag_fallback();
  if (!is_one_of(phase_, ClientState::AwaitReplay, ClientState::AwaitPrimary)) return;
  set_phase(ClientState::Idle);
  run();
}

// A server runs messages as they come and reports an error at once. So the client may be waiting
// for that, and a batch without Sync or Flush is sent after a pause.
ClientSession::Step ClientSession::await_sync() {
  constexpr Milliseconds kPause{50};
  if (client_.now() - active_at() >= kPause) {
    core_.reader.cut_batch();
    return Step::Restart;
  }
  client_.services.waiters.wait(*this);
  client_.services.waiters.wake_within(kPause);
  return Step::Wait;
}

ClientSession::Step ClientSession::await_primary() {
  core_.attempt.use(-1);
  if (follow_route()) return Step::Restart;
  client_.services.roles.offer(client_.identity.key, client_.secret);
  std::optional<Error> error = admission_error(client_, core_.wait_deadline());
  return error ? refuse(std::move(*error)) : wait(ClientState::AwaitPrimary);
}

ClientSession::Step ClientSession::await_admission(const RoutePlan& plan) {
  if (!awaits_lookup_in_isolation(client_, core_.attempt.target(), plan) ||
      client_.now() >= core_.wait_deadline())
    return await_primary();
  core_.attempt.use(-1);
  return wait(ClientState::AwaitCatalog);
}

ClientSession::Step ClientSession::await_replies() {
  if (core_.exchange.take_flush())
    core_.connections.active()->send(std::string_view("H\0\0\0\4", 5));
  return Step::Wait;
}

// Ends an exchange that has all its replies but no Sync from the client.
ClientSession::Step ClientSession::add_sync() {
  core_.exchange.drop_replies();
  if (core_.exchange.completed_any()) core_.exchange.finish();
  return start(setup_sync(*core_.connections.active()));
}

ClientSession::Step ClientSession::follow_ties(Router::TieVerdict& verdict) {
  constexpr Milliseconds kLeastPatience{1000};
  if (verdict.unties && core_.exchange.idle()) core_.transaction.ties().clear();
  const Milliseconds patience =
      std::max(kLeastPatience, Milliseconds(client_.config().causal_reads_timeout));
  const bool waits = verdict.catch_up.waits() ||
                     (verdict.waits && core_.attempt.node() < 0 && !core_.has_waited(patience));
  const bool interrupts = waits || verdict.error || core_.attempt.target().aside;
  // Inside a transaction a Sync has no effect.
  if (interrupts && !core_.exchange.at_sync_point())
    return core_.exchange.idle() ? add_sync() : await_replies();
  if (waits) return await_replay(verdict.catch_up);
  return verdict.error ? reject(std::move(*verdict.error)) : Step::Next;
}

ClientSession::Step ClientSession::locate_signalled(const Batch& batch) {
  if (signal_ == nullptr) {
    const auto request = find_signal_request(batch);
    if (!request) return Step::Next;
    if (!core_.exchange.idle()) return await_replies();
    if (core_.transaction.status() == 'E') return Step::Next;
    if (!core_.exchange.at_sync_point()) {
      // The permission check ends with a Sync, which must not commit anything or close a portal.
      const bool binds = batch.any([](const BatchItem& item) { return item.what == Sent::Bind; });
      if (core_.exchange.completed_any() || (batch.extended() && !binds)) return Step::Next;
      core_.exchange.drop_replies();
      return start(setup_sync(*core_.connections.active()));
    }
    signal_ = std::make_unique<ClientSignal>(client_, *request);
  }
  return signal_->waits() ? wait(ClientState::AwaitSignal) : Step::Next;
}

ClientSession::Step ClientSession::deliver_signal(Backend& backend) {
  using Stage = ClientSignal::Stage;
  // An empty batch gets no prelude and no deferred BEGIN, so the connection has the session's role
  // and transaction before the check runs.
  static const Batch no_batch;
  switch (signal_->stage()) {
  case Stage::Unchecked:
    if (auto query = setup_.connection.next_query(backend, no_batch, {}))
      return start(std::move(query));
    return core_.attempt.node() == backend.node() ? start(signal_->check_on(backend))
                                                  : Step::Restart;
  case Stage::Locating:
  case Stage::Delivering: return wait(ClientState::AwaitSignal);
  case Stage::Denied: return reject(signal_->denial());
  case Stage::ToSelf:
    if (signal_->request().signal == parser::Signal::Cancel) return reject(canceled_by_user());
    shut_down();
    return Step::Wait;
  case Stage::Delivered:
  case Stage::Ignored: break;
  }
  return Step::Next;
}

void ClientSession::resume_parked() {
  constexpr Milliseconds kLookupTime{5000};
  if (phase_ == ClientState::AwaitCommit) return resolve_commit();
  if (phase_ > ClientState::AwaitBackend) {
    set_phase(ClientState::Idle);
    run();
  } else if (phase_ == ClientState::Idle && tracking_.effects.awaits_catalog()) {
    tracking_.effects.verify();
    enforce_limits();
    release();
  } else if (phase_ == ClientState::Idle && tracking_.effects.has_timed_pin()) {
    release();
  }
  if (phase_ <= ClientState::InExchange && core_.reader.has_open_batch()) {
    run();
    if (core_.reader.has_open_batch() && !blocked()) return;
  }
  // In session pooling no other client depends on a lookup.
  const bool looks_up = tracking_.effects.awaits_catalog() &&
                        (client_.shares_connections() || !idle_for(client_.now(), kLookupTime));
  if (phase_ <= ClientState::AwaitBackend && !looks_up && !tracking_.effects.has_timed_pin())
    client_.services.waiters.remove(*this);
}

void ClientSession::on_backend(std::unique_ptr<Backend> backend) {
  set_phase(ClientState::Idle);
  hold(std::move(backend));
  recovery_.commit.pending() ? resolve_commit() : run();
}

void ClientSession::on_backend_failed(int node, const AcquireFailure& failure) {
  core_.connections.request_failed();
  if (closing()) return;
  if (recovery_.commit.pending()) {
    wait(ClientState::AwaitCommit);
    return;
  }
  set_phase(ClientState::Idle);
  if (node != client_.nodes().primary && failure.kind != AcquireFailure::Kind::Overload) {
    routing_.balancer.forget(node);
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
  }
  recover(recovery_.failures.on_acquire_failed(node, failure, core_.wait_deadline()),
          Outcome::Local);
}

ClientSession::Step ClientSession::start(SetupQueryPtr query) {
  if (query->handler) set_phase(ClientState::Preparing);
  core_.runner.start(std::move(query), [this](SetupQuery& done, InternalResult& result) {
    on_setup_done(done, result);
  });
  return Step::Wait;
}

void ClientSession::on_setup_done(SetupQuery& query, InternalResult& result) {
  for (const std::string& message : result.notifications) {
    if (!core_.output.mid_message() && !tracking_.listen.is_duplicate(as_bytes(message)))
      core_.output.write(tracking_.listen.for_client(query.backend, as_bytes(message)));
  }
  if (!query.handler) {
    if (result.error) on_backend_lost(query.backend, *result.error);
    release();
    return resume();
  }
  set_phase(ClientState::Idle);
  SetupOutcome outcome =
      result.lost && !query.handles_loss ? SetupOutcome::Continue : query.handler(result);
  if (result.lost) {
    on_backend_lost(query.backend, *result.error);
    core_.attempt.choose_again();
    if (!core_.attempt.count_failure() && core_.reader.has_batch() && !recovery_.commit.pending())
      outcome = SetupOutcome::Refuse;
  }
  if (!closing()) follow(outcome, query.backend, result);
  recovery_.commit.pending() ? resolve_commit() : run();
}

void ClientSession::follow(SetupOutcome outcome, Backend& backend, InternalResult& result) {
  switch (outcome) {
  case SetupOutcome::Continue: break;
  case SetupOutcome::Release:
    enforce_limits(); // a probe may have added settings and statements
    core_.timers.schedule();
    return release();
  case SetupOutcome::Moved:
    while (auto rollback = setup_.connection.roll_back_abandoned()) start(std::move(rollback));
    if (auto query = setup_.connection.keep_tied_standby()) start(std::move(query));
    break;
  case SetupOutcome::SkipNode: core_.attempt.exclude(backend.node()); [[fallthrough]];
  case SetupOutcome::Reconnect: core_.attempt.choose_again(); return close(backend);
  case SetupOutcome::AwaitPrimary: await_primary(); break;
  case SetupOutcome::Refuse:
    refuse(*result.error, backend.node() == core_.transaction.node());
    break;
  case SetupOutcome::Disconnect: return fail(*result.error);
  }
}

ClientSession::Step ClientSession::refuse(Error error, bool on_server) {
  statistics_.meter.on_refused(core_.reader.batch());
  core_.cancel.set_postponed(false);
  set_phase(ClientState::Idle);
  recover(recovery_.failures.refuse(std::move(error), on_server), Outcome::Local);
  return Step::Restart;
}

// Like refuse(), for an error in the statement itself: an open transaction fails on its server too.
ClientSession::Step ClientSession::reject(Error error) {
  if (!core_.transaction.on_primary()) return refuse(std::move(error));
  return start(setup_sql(*core_.connections.at(core_.transaction.node()),
                         "ROLLBACK TO SAVEPOINT \"pgweir: the statement is invalid\"",
                         [error = std::move(error)](InternalResult& result) {
                           result.error = error;
                           return SetupOutcome::Refuse;
                         }));
}

void ClientSession::on_backend_lost(Backend& backend, const Error& error) {
  if (closing()) return;
  client_.services.cluster.suspect(backend.node());
  const bool active = &backend == core_.connections.active();
  Recovery::Verdict verdict = recovery_.failures.on_lost(backend, active, error);
  if (active && verdict.action != Recovery::Action::Retry) statistics_.meter.on_lost();
  while (verdict.action == Recovery::Action::Completed && !core_.names.nothing_pending())
    core_.names.succeeded(backend);
  close(backend);
  recover(std::move(verdict), Outcome::Lost);
}

void ClientSession::recover(Recovery::Verdict verdict, Outcome answered) {
  using Action = Recovery::Action;
  switch (verdict.action) {
  case Action::Continue: return resume();
  case Action::Retry: return finish(Outcome::Retry);
  case Action::Completed:
  case Action::Answered:
    finish(answered);
    while (auto rollback = setup_.connection.roll_back_abandoned()) start(std::move(rollback));
    return release();
  case Action::FailTransaction: return finish_aside(true);
  case Action::DropTransaction: // the batch is then answered as in any lost transaction
    core_.connections.at(core_.transaction.node())->give_up(verdict.error);
    return core_.transaction.on_lost(std::move(verdict.error));
  case Action::ResolveCommit: return resolve_commit();
  case Action::AwaitPrimary: wait(ClientState::AwaitPrimary); return;
  case Action::Refuse: refuse(std::move(verdict.error)); return;
  case Action::Disconnect: return fail(std::move(verdict.error));
  case Action::Close: return end(verdict.error.one_line());
  }
}

// The client gets the status of its transaction, not the standby's. If it has seen an error, the
// transaction must fail on the primary too.
void ClientSession::finish_aside(bool failed) {
  const auto report = [this, failed] {
    if (failed || core_.transaction.lost()) core_.transaction.fail();
    core_.output.ready(core_.transaction.status());
    finish(core_.exchange.retains() ? Outcome::Relayed : Outcome::Local);
  };
  Backend* primary = core_.connections.at(core_.transaction.node());
  if (!failed || primary == nullptr) return report();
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
  start(std::move(query));
}

void ClientSession::resolve_commit() {
  const auto answer = [this](std::string_view status) {
    tracking_.writes.on_transaction_end();
    recovery_.commit.answer(status);
    finish(Outcome::Lost);
  };
  if (closing()) return;
  const AskOutcome next = recovery_.commit.next_step(core_.wait_deadline());
  if (next == AskOutcome::GiveUp) return answer({});
  wait(ClientState::AwaitCommit);
  const int primary = client_.nodes().primary;
  if (next == AskOutcome::Primary &&
      (core_.connections.at(primary) != nullptr || request_connection(primary) == Step::Next) &&
      !core_.connections.is_busy(*core_.connections.at(primary)))
    start(recovery_.commit.query(*core_.connections.at(primary), answer));
}

void ClientSession::close(Backend& backend) {
  const bool active = &backend == core_.connections.active();
  if (active) {
    tracking_.sync.drop_prelude();
    core_.exchange.drop_replies();
    core_.names.drop_pending();
  }
  routing_.balancer.forget(backend.node());
  core_.connections.close(backend);
  if (active) tracking_.writes.on_closed();
}

// Connections to a node's old address, and a transaction that stays read-only on a promoted
// standby.
void ClientSession::close_outdated(bool keep_primary) {
  recovery_.nodes.drop_moved(keep_primary);
  if (Backend* promoted = closing() ? nullptr : recovery_.nodes.promoted_standby()) {
    core_.transaction.detach();
    close(*promoted);
  }
}

// A reload has moved the database to another server. True if the session
// has followed now.
bool ClientSession::follow_route() {
  if (!client_.is_rerouted() || !core_.connections.empty() || core_.connections.acquiring() ||
      core_.transaction.node() >= 0 || recovery_.commit.pending())
    return false;
  client_.servers = client_.login->servers;
  core_.parsing.refresh();
  core_.attempt.choose_again();
  reads_.suspend();
  return true;
}

// A batch that has chosen the node, but has not started there, chooses again.
void ClientSession::leave_drained_node() {
  const int node = core_.attempt.node();
  if (!client_.nodes().has(node) || !client_.node(node).drain.active()) return;
  if (recovery_.nodes.busy_on(node) != nullptr || recovery_.commit.pending() || closing()) return;
  core_.attempt.choose_again();
  if (!core_.connections.acquiring()) return;
  core_.connections.withdraw();
  set_phase(ClientState::Idle);
  resume();
}

void ClientSession::nodes_changed(bool grown) {
  if (client_.servers == nullptr || !client_.servers->replicates()) return;
  routing_.balancer.on_nodes_changed(grown);
  leave_drained_node();
  if (recovery_.nodes.drop_failed()) return scheduler_.defer([this] { nodes_changed(false); });
  if (phase_ == ClientState::Preparing || core_.connections.acquiring()) return;
  // See examine_moved_primary(). No lookup can save a session that has temporary objects.
  close_outdated(tracking_.effects.awaits_catalog() &&
                 !tracking_.effects.pins().has(Pin::Temporary));
  while (Backend* standby = recovery_.nodes.unusable_standby()) close(*standby);
}

// From now on the session uses connections that have its startup parameters in their own startup
// packet, so that RESET finds them.
ClientSession::Step ClientSession::use_startup_packet(const Batch& batch) {
  const bool is_unopened =
      core_.transaction.idle() || (core_.transaction.deferred() && !core_.transaction.ties().any());
  const bool can_reconnect = is_unopened && core_.exchange.at_sync_point() &&
                             tracking_.effects.pins().survives_reconnect() &&
                             !tracking_.effects.used_sql_prepare();
  if (!can_reconnect) {
    const std::string_view lost = tracking_.sync.startup_lost_midway(batch);
    if (lost.empty()) return Step::Next;
    if (!core_.exchange.idle()) return await_replies();
    Error error = make_error(
        sqlstate::kFeatureNotSupported,
        fmt::format("cannot reset startup parameter \"{}\" in the middle of a request", lost));
    error.hint = "Send the RESET separately from the statements that follow it.";
    if (core_.exchange.at_sync_point()) return reject(std::move(error));
    error.severity = Severity::Fatal; // a Sync would commit the earlier part of the request
    fail(std::move(error));
    return Step::Wait;
  }
  core_.state.startup_is_in_packets();
  auto& fixed = client_.identity.key.fixed;
  fixed.insert(fixed.end(), core_.state.startup_parameters().begin(),
               core_.state.startup_parameters().end());
  std::sort(fixed.begin(), fixed.end());
  core_.connections.release_all();
  return Step::Next;
}

// Nothing here may be deferred: the sender may send its next statement as soon as this returns.
void ClientSession::cancel(std::int64_t received_ms) {
  if (console_ != nullptr) return console_->cancel();
  // The statement arrives on another socket than the request, and may not have been read yet.
  if (!closing() && core_.exchange.idle() && stream_.reading()) receive();
  if (scheduler_.due()) run();
  if (!core_.cancel.is_stale(received_ms)) cancel_batch();
}

void ClientSession::cancel_for_administrator() {
  if (client_.login == nullptr || activity().fingerprint == 0) return;
  client_.write_log(log::Level::Log, "canceling statement {:016x} at an administrator's request",
                    activity().fingerprint);
  cancel_batch();
}

void ClientSession::cancel_waiting() {
  reads_.abandon();
  core_.connections.withdraw();
  if (recovery_.commit.pending()) {
    recovery_.commit.answer({});
    return finish(Outcome::Lost);
  }
  // The transaction must fail on its server too.
  const Backend* open =
      core_.transaction.on_primary() ? core_.connections.at(core_.transaction.node()) : nullptr;
  const bool brief = is_one_of(phase_, ClientState::AwaitSignal, ClientState::AwaitListener,
                               ClientState::AwaitReplay, ClientState::AwaitServerCheck);
  if (brief && open != nullptr && core_.exchange.at_sync_point() &&
      !core_.connections.is_busy(*open)) {
    reject(canceled_by_user());
  } else {
    refuse(canceled_by_user());
  }
}

void ClientSession::cancel_batch() {
  if (closing()) return;
  if (waits() || phase_ == ClientState::Sharing) return cancel_waiting();
  tracking_.sync.on_cancel();
  if (recovery_.failures.may_await_standby()) core_.connections.active()->commit_canceled = true;
  if (!core_.cancel.in_progress() && !core_.exchange.at_sync_point()) {
    core_.cancel.request([this] {
      release();
      resume();
    });
  } else if (core_.exchange.idle()) {
    core_.cancel.set_postponed(core_.reader.has_input() &&
                               (core_.cancel.in_progress() || phase_ == ClientState::Preparing ||
                                core_.reader.has_batch()));
  }
}

void ClientSession::enforce_limits() {
  if (tracking_.effects.lost_state())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "the connection to the server was lost",
        "A trigger or view may have changed the session state on that connection, so the session cannot continue."));
  if (tracking_.listen.active() && tracking_.listen.overflowed())
    fail(make_fatal(
        sqlstate::kProgramLimitExceeded, "too many notifications are queued for this client",
        "The queue exceeded shared_listen_buffer while the client was not reading or was in a transaction."));
  if (tracking_.listen.is_stranded() && between_transactions())
    fail(make_fatal(sqlstate::kAdminShutdown, "database configuration changed",
                    "The database has another server now, on which the session does not listen."));
  const std::size_t local = console_ != nullptr ? console_->memory() : local_.commands.memory();
  if (const auto error = client_.check_memory(relay_.replies.session_memory() + local))
    fail(*error);
}

Monotonic ClientSession::check_times(Monotonic now) {
  using enum TimeState::Phase;
  if (client_.login == nullptr || closing()) return Monotonic::max();
  if (half_close_.expired(now) && waits())
    end("the client disconnected while waiting for a server");
  if (half_close_.active() && recovery_.failures.has_cancellable_work() &&
      half_close_.is_gone(fd(), core_.output, core_.parameters.value("server_encoding"), now))
    on_end_of_input(Stream::Outcome::Failed);
  const bool outdated = client_.config().server_fast_close && !client_.shares_connections() &&
                        core_.connections.find(BackendCache::is_out_of_date) != nullptr;
  if (outdated && between_transactions() && !core_.reader.has_batch())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "database configuration changed",
        "The session's server connection was opened with settings that have since changed.",
        "server_fast_close is on."));
  if (closing()) return Monotonic::max();

  const TimeState::Phase busy = waits() ? Waiting : Running;
  const auto [over, next] = core_.timers.check(phase_ == ClientState::Idle ? Idle : busy, now);
  if (over == TimeOver::NotifyWaiting) {
    Error notice = time_error(over, core_.timers.limits(), identity().user);
    if (core_.attempt.behind().any() && phase_ != ClientState::AwaitBackend)
      notice.message = "waiting for the primary, or for a standby to catch up (causal_reads)";
    core_.output.notice(notice);
  } else if (over != TimeOver::Nothing) {
    time_out(time_error(over, core_.timers.limits(), identity().user));
  }
  return outdated || half_close_.active() ? std::min(next, now + HalfClose::kCheckInterval) : next;
}

// Canceling a commit's wait for a standby makes its rows visible, and a retry could rely on them.
void ClientSession::time_out(Error error) {
  if (!recovery_.failures.may_await_standby()) return kill(std::move(error));
  error.sqlstate = sqlstate::kStatementCompletionUnknown;
  error.hint = "The request was not canceled, because of synchronous_mode, and may still commit.";
  fail(std::move(error));
}

// A server notices a closed connection only when it next writes.
void ClientSession::abort_work() {
  const SetupQuery* query = core_.runner.foreground();
  if (query == nullptr && core_.exchange.at_sync_point()) return;
  Backend& backend = query != nullptr ? query->backend : *core_.connections.active();
  client_.services.detached_cancels.start(backend);
  close(backend);
}

} // namespace weir::child
