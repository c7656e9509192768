#include "child/session/client_session.h"

#include "child/backend/role_finder.h"
#include "child/console/console_client.h"
#include "child/session/routing/admission.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

Error canceled_by_user() {
  return make_error(sqlstate::kQueryCanceled, "canceling statement due to user request");
}

} // namespace

void ClientSession::on_drained() {
  for (const auto& backend : connections_.all()) backend->resume_reading();
  resume();
}

ClientSession::Step ClientSession::wait(ClientState reason) {
  set_phase(reason);
  client_.services.waiters.wait(*this);
  return Step::Wait;
}

// Without an awaited standby, it waits for a sample that follows its arrival.
ClientSession::Step ClientSession::await_replay(const lb::Placement& placement, int drawn) {
  attempt_.note_arrival();
  attempt_.on_awaits_replay(drawn);
  if (placement.waits()) attempt_.fix_writes(client_.services.resolver.epoch());
  load_.stop();
  set_phase(ClientState::AwaitReplay);
  const std::int64_t sample_us =
      placement.waits() ? causal_.needed_sample_us(placement.awaited) : attempt_.arrived_at_us();
  client_.services.replay_queue.wait(*this, sample_us, ReplayQueue::Kind::Timed, placement.wait);
  return Step::Wait;
}

// The admit step of a read whose standby has not caught up.
ClientSession::Step ClientSession::admit_lagging(const Router::Choice& choice,
                                                 const RoutePlan& plan) {
  const bool falls_back = choice.node == client_.nodes().primary;
  if (choice.waits()) return await_replay(choice, choice.drawn);
  if (is_admitted(client_, transaction_, choice.node)) {
    if (falls_back) attempt_.override_reason(lb::Reason::NotReplayed);
    return Step::Next;
  }
  // A standby may catch up before there is a primary.
  attempt_.note_arrival();
  attempt_.on_awaits_replay(choice.drawn);
  client_.services.replay_queue.wait(*this, attempt_.arrived_at_us(), ReplayQueue::Kind::Untimed);
  return await_admission(plan);
}

ClientSession::Step ClientSession::check_replay(Backend& backend) {
  load_.stop();
  ReplayCheck::Next next = replay_check_.next(backend);
  if (next.query != nullptr) return start(std::move(next.query));
  if (next.retry_at_us == 0) return Step::Restart;
  attempt_.on_awaits_replay(attempt_.drawn());
  set_phase(ClientState::AwaitReplay);
  client_.services.replay_queue.sleep(*this, next.retry_at_us);
  return Step::Wait;
}

void ClientSession::resume_read() {
  if (!is_one_of(phase_, ClientState::AwaitReplay, ClientState::AwaitPrimary)) return;
  set_phase(ClientState::Idle);
  run();
}

// A server runs messages as they come and reports an error at once. So the client may be waiting
// for that, and a batch without Sync or Flush is sent after a pause.
ClientSession::Step ClientSession::await_sync() {
  constexpr Milliseconds kPause{50};
  if (client_.now() - active_at() >= kPause) {
    reader_.cut_batch();
    return Step::Restart;
  }
  client_.services.waiters.wait(*this);
  client_.services.waiters.wake_within(kPause);
  return Step::Wait;
}

ClientSession::Step ClientSession::await_primary() {
  attempt_.use(-1);
  if (follow_route()) return Step::Restart;
  client_.services.roles.offer(client_.identity.key, client_.secret);
  std::optional<Error> error = admission_error(client_, wait_deadline());
  return error ? refuse(std::move(*error)) : wait(ClientState::AwaitPrimary);
}

ClientSession::Step ClientSession::await_admission(const RoutePlan& plan) {
  if (!awaits_lookup_in_isolation(client_, attempt_.target(), plan) ||
      client_.now() >= wait_deadline())
    return await_primary();
  attempt_.use(-1);
  return wait(ClientState::AwaitCatalog);
}

ClientSession::Step ClientSession::await_replies() {
  if (exchange_.take_flush()) connections_.active()->send(std::string_view("H\0\0\0\4", 5));
  return Step::Wait;
}

// Ends an exchange that has all its replies but no Sync from the client.
ClientSession::Step ClientSession::add_sync() {
  exchange_.drop_replies();
  if (exchange_.completed_any()) exchange_.finish();
  return start(setup_sync(*connections_.active()));
}

ClientSession::Step ClientSession::follow_ties(Router::TieVerdict& verdict) {
  constexpr Milliseconds kLeastPatience{1000};
  if (verdict.unties && exchange_.idle()) transaction_.ties().clear();
  const Milliseconds patience =
      std::max(kLeastPatience, Milliseconds(client_.config().causal_reads_timeout));
  const bool waits =
      verdict.catch_up.waits() || (verdict.waits && attempt_.node() < 0 && !has_waited(patience));
  const bool interrupts = waits || verdict.error || attempt_.target().aside;
  // Inside a transaction a Sync has no effect.
  if (interrupts && !exchange_.at_sync_point())
    return exchange_.idle() ? add_sync() : await_replies();
  if (waits) return await_replay(verdict.catch_up);
  return verdict.error ? reject(std::move(*verdict.error)) : Step::Next;
}

ClientSession::Step ClientSession::locate_signalled(const Batch& batch) {
  if (signal_ == nullptr) {
    const auto request = find_signal_request(batch);
    if (!request) return Step::Next;
    if (!exchange_.idle()) return await_replies();
    if (transaction_.status() == 'E') return Step::Next;
    if (!exchange_.at_sync_point()) {
      // The permission check ends with a Sync, which must not commit anything or close a portal.
      const bool binds = batch.any([](const BatchItem& item) { return item.what == Sent::Bind; });
      if (exchange_.completed_any() || (batch.extended() && !binds)) return Step::Next;
      exchange_.drop_replies();
      return start(setup_sync(*connections_.active()));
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
    if (auto query = setup_.next_query(backend, no_batch, {})) return start(std::move(query));
    return attempt_.node() == backend.node() ? start(signal_->check_on(backend)) : Step::Restart;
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
  } else if (phase_ == ClientState::Idle && effects_.awaits_catalog()) {
    effects_.verify();
    enforce_limits();
    release();
  } else if (phase_ == ClientState::Idle && effects_.has_timed_pin()) {
    release();
  }
  if (phase_ <= ClientState::InExchange && reader_.has_open_batch()) {
    run();
    if (reader_.has_open_batch() && !blocked()) return;
  }
  // In session pooling no other client depends on a lookup.
  const bool looks_up = effects_.awaits_catalog() &&
                        (client_.shares_connections() || !idle_for(client_.now(), kLookupTime));
  if (phase_ <= ClientState::AwaitBackend && !looks_up && !effects_.has_timed_pin())
    client_.services.waiters.remove(*this);
}

void ClientSession::on_backend(std::unique_ptr<Backend> backend) {
  set_phase(ClientState::Idle);
  hold(std::move(backend));
  commit_.pending() ? resolve_commit() : run();
}

void ClientSession::on_backend_failed(int node, const AcquireFailure& failure) {
  connections_.request_failed();
  if (closing()) return;
  if (commit_.pending()) {
    wait(ClientState::AwaitCommit);
    return;
  }
  set_phase(ClientState::Idle);
  if (node != client_.nodes().primary) {
    balancer_.forget(node);
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
  }
  recover(recovery_.on_acquire_failed(node, failure, wait_deadline()), Outcome::Local);
}

ClientSession::Step ClientSession::start(SetupQueryPtr query) {
  if (query->handler) set_phase(ClientState::Preparing);
  runner_.start(std::move(query),
                [this](SetupQuery& done, InternalResult& result) { on_setup_done(done, result); });
  return Step::Wait;
}

void ClientSession::on_setup_done(SetupQuery& query, InternalResult& result) {
  for (const std::string& message : result.notifications) {
    if (!output_.mid_message() && !listen_.is_duplicate(as_bytes(message)))
      output_.write(listen_.for_client(query.backend, as_bytes(message)));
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
    attempt_.choose_again();
    if (!attempt_.count_failure() && reader_.has_batch() && !commit_.pending())
      outcome = SetupOutcome::Refuse;
  }
  if (!closing()) follow(outcome, query.backend, result);
  commit_.pending() ? resolve_commit() : run();
}

void ClientSession::follow(SetupOutcome outcome, Backend& backend, InternalResult& result) {
  switch (outcome) {
  case SetupOutcome::Continue: break;
  case SetupOutcome::Release:
    enforce_limits(); // a probe may have added settings and statements
    timers_.schedule();
    return release();
  case SetupOutcome::Moved:
    while (auto rollback = setup_.roll_back_abandoned()) start(std::move(rollback));
    if (auto query = setup_.keep_tied_standby()) start(std::move(query));
    break;
  case SetupOutcome::SkipNode: attempt_.exclude(backend.node()); [[fallthrough]];
  case SetupOutcome::Reconnect: attempt_.choose_again(); return close(backend);
  case SetupOutcome::AwaitPrimary: await_primary(); break;
  case SetupOutcome::Refuse: refuse(*result.error, backend.node() == transaction_.node()); break;
  case SetupOutcome::Disconnect: return fail(*result.error);
  }
}

ClientSession::Step ClientSession::refuse(Error error, bool on_server) {
  meter_.on_refused(reader_.batch());
  cancel_.set_postponed(false);
  set_phase(ClientState::Idle);
  recover(recovery_.refuse(std::move(error), on_server), Outcome::Local);
  return Step::Restart;
}

// Like refuse(), for an error in the statement itself: an open transaction fails on its server too.
ClientSession::Step ClientSession::reject(Error error) {
  if (!transaction_.on_primary()) return refuse(std::move(error));
  return start(setup_sql(*connections_.at(transaction_.node()),
                         "ROLLBACK TO SAVEPOINT \"pgweir: the statement is invalid\"",
                         [error = std::move(error)](InternalResult& result) {
                           result.error = error;
                           return SetupOutcome::Refuse;
                         }));
}

void ClientSession::on_backend_lost(Backend& backend, const Error& error) {
  if (closing()) return;
  client_.services.cluster.suspect(backend.node());
  const bool active = &backend == connections_.active();
  Recovery::Verdict verdict = recovery_.on_lost(backend, active, error);
  if (active && verdict.action != Recovery::Action::Retry) meter_.on_lost();
  while (verdict.action == Recovery::Action::Completed && !names_.nothing_pending())
    names_.succeeded(backend);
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
    while (auto rollback = setup_.roll_back_abandoned()) start(std::move(rollback));
    return release();
  case Action::FailTransaction: return finish_aside(true);
  case Action::DropTransaction: // the batch is then answered as in any lost transaction
    connections_.at(transaction_.node())->give_up(verdict.error);
    return transaction_.on_lost(std::move(verdict.error));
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
    if (failed || transaction_.lost()) transaction_.fail();
    output_.ready(transaction_.status());
    finish(exchange_.retains() ? Outcome::Relayed : Outcome::Local);
  };
  Backend* primary = connections_.at(transaction_.node());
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
    writes_.on_transaction_end();
    commit_.answer(status);
    finish(Outcome::Lost);
  };
  if (closing()) return;
  const AskOutcome next = commit_.next_step(wait_deadline());
  if (next == AskOutcome::GiveUp) return answer({});
  wait(ClientState::AwaitCommit);
  const int primary = client_.nodes().primary;
  if (next == AskOutcome::Primary &&
      (connections_.at(primary) != nullptr || request_connection(primary) == Step::Next) &&
      !connections_.is_busy(*connections_.at(primary)))
    start(commit_.query(*connections_.at(primary), answer));
}

void ClientSession::close(Backend& backend) {
  const bool active = &backend == connections_.active();
  if (active) {
    sync_.drop_prelude();
    exchange_.drop_replies();
    names_.drop_pending();
  }
  balancer_.forget(backend.node());
  connections_.close(backend);
  if (active) writes_.on_closed();
}

bool ClientSession::is_in_use(const Backend& backend) const {
  return backend.node() == transaction_.node() || backend.node() == transaction_.ties().node() ||
         connections_.is_busy(backend) ||
         (&backend == connections_.active() && !exchange_.at_sync_point());
}

// Connections to a node's old address, and a transaction that stays read-only on a promoted
// standby.
void ClientSession::close_outdated(bool keep_primary) {
  const auto is_outdated = [&](Backend& one) {
    return one.has_moved() && one.alive() && !is_in_use(one) &&
           !(keep_primary && client_.is_writable(one));
  };
  while (Backend* moved = connections_.find(is_outdated))
    moved->give_up(make_error(sqlstate::kConnectionFailure,
                              fmt::format("the address of node {} has changed", moved->node())));
  if (!transaction_.can_move() || transaction_.status() != 'T' || !exchange_.at_sync_point() ||
      transaction_.ties().any() || closing())
    return;
  Backend& backend = *connections_.at(transaction_.node());
  if (!client_.is_primary(backend) && !client_.is_writable(backend)) return;
  transaction_.detach();
  close(backend);
}

// A reload has moved the database to another server. True if the session
// has followed now.
bool ClientSession::follow_route() {
  if (!client_.is_rerouted() || !connections_.empty() || connections_.acquiring() ||
      transaction_.node() >= 0 || commit_.pending())
    return false;
  client_.servers = client_.login->servers;
  parsing_.refresh();
  attempt_.choose_again();
  plain_.allow(false);
  return true;
}

// A batch that has chosen the node, but has not started there, chooses again.
void ClientSession::leave_drained_node() {
  const int node = attempt_.node();
  if (!client_.nodes().has(node) || !client_.node(node).drain.active()) return;
  if (busy_on(node) != nullptr || commit_.pending() || closing()) return;
  attempt_.choose_again();
  if (!connections_.acquiring()) return;
  connections_.withdraw();
  set_phase(ClientState::Idle);
  resume();
}

void ClientSession::nodes_changed(bool grown) {
  if (client_.servers == nullptr || !client_.servers->replicates()) return;
  balancer_.on_nodes_changed(grown);
  leave_drained_node();
  const shmem::NodeView& nodes = client_.nodes();
  if (Backend* primary = nodes.held ? nullptr : connections_.at(nodes.primary))
    primary->finishes_read = false; // the switchover was canceled
  // A frozen server never closes its connections, and a commit on a former primary would be lost.
  const auto frozen = [&](Backend& one) {
    return one.node() < nodes.count && client_.node(one.node()).frozen;
  };
  const auto demoted = [&](Backend& one) {
    // The target of a switchover is writable a moment before the node table calls it the primary.
    const bool may_be_target =
        nodes.held && one.node() == transaction_.node() && transaction_.on_standby();
    if (one.finishes_read || may_be_target) return false;
    return nodes.primary >= 0 && !client_.is_primary(one) && one.parameters.standby() == false &&
           client_.services.cluster.knows_roles();
  };
  if (Backend* lost = connections_.find(
          [&](Backend& one) { return one.alive() && (frozen(one) || demoted(one)); })) {
    lost->give_up(
        make_error(sqlstate::kConnectionFailure,
                   fmt::format("node {} {}", lost->node(),
                               frozen(*lost) ? "stopped responding" : "is no longer the primary")));
    return scheduler_.defer([this] { nodes_changed(false); });
  }
  if (phase_ == ClientState::Preparing || connections_.acquiring()) return;
  // See examine_moved_primary(). No lookup can save a session that has temporary objects.
  close_outdated(effects_.awaits_catalog() && !effects_.pins().has(Pin::Temporary));
  const auto unusable = [&](Backend& one) {
    return nodes.primary >= 0 && !client_.services.cluster.keeps_connections(one.node()) &&
           !client_.is_primary(one) && !client_.is_writable(one) && !is_in_use(one);
  };
  while (Backend* standby = connections_.find(unusable)) close(*standby);
}

// From now on the session uses connections that have its startup parameters in their own startup
// packet, so that RESET finds them.
ClientSession::Step ClientSession::use_startup_packet(const Batch& batch) {
  const bool is_unopened =
      transaction_.idle() || (transaction_.deferred() && !transaction_.ties().any());
  const bool can_reconnect = is_unopened && exchange_.at_sync_point() &&
                             effects_.pins().survives_reconnect() && !effects_.used_sql_prepare();
  if (!can_reconnect) {
    const std::string_view lost = sync_.startup_lost_midway(batch);
    if (lost.empty()) return Step::Next;
    if (!exchange_.idle()) return await_replies();
    Error error = make_error(
        sqlstate::kFeatureNotSupported,
        fmt::format("cannot reset startup parameter \"{}\" in the middle of a request", lost));
    error.hint = "Send the RESET separately from the statements that follow it.";
    if (exchange_.at_sync_point()) return reject(std::move(error));
    error.severity = Severity::Fatal; // a Sync would commit the earlier part of the request
    fail(std::move(error));
    return Step::Wait;
  }
  state_.startup_is_in_packets();
  auto& fixed = client_.identity.key.fixed;
  fixed.insert(fixed.end(), state_.startup_parameters().begin(), state_.startup_parameters().end());
  std::sort(fixed.begin(), fixed.end());
  connections_.release_all();
  return Step::Next;
}

// Nothing here may be deferred: the sender may send its next statement as soon as this returns.
void ClientSession::cancel(std::int64_t received_ms) {
  if (console_ != nullptr) return console_->cancel();
  // The statement arrives on another socket than the request, and may not have been read yet.
  if (!closing() && exchange_.idle() && stream_.reading()) receive();
  if (scheduler_.due()) run();
  if (!cancel_.is_stale(received_ms)) cancel_batch();
}

void ClientSession::cancel_waiting() {
  shared_.leave();
  connections_.withdraw();
  if (commit_.pending()) {
    commit_.answer({});
    return finish(Outcome::Lost);
  }
  // The transaction must fail on its server too.
  const Backend* open = transaction_.on_primary() ? connections_.at(transaction_.node()) : nullptr;
  const bool brief = is_one_of(phase_, ClientState::AwaitSignal, ClientState::AwaitListener,
                               ClientState::AwaitReplay);
  if (brief && open != nullptr && exchange_.at_sync_point() && !connections_.is_busy(*open)) {
    reject(canceled_by_user());
  } else {
    refuse(canceled_by_user());
  }
}

void ClientSession::cancel_batch() {
  if (closing()) return;
  if (waits() || phase_ == ClientState::Sharing) return cancel_waiting();
  sync_.on_cancel();
  if (may_await_standby()) connections_.active()->commit_canceled = true;
  if (!cancel_.in_progress() && !exchange_.at_sync_point()) {
    cancel_.request([this] {
      release();
      resume();
    });
  } else if (exchange_.idle()) {
    cancel_.set_postponed(
        reader_.has_input() &&
        (cancel_.in_progress() || phase_ == ClientState::Preparing || reader_.has_batch()));
  }
}

void ClientSession::enforce_limits() {
  if (effects_.lost_state())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "the connection to the server was lost",
        "A trigger or view may have changed the session state on that connection, so the session cannot continue."));
  if (listen_.active() && listen_.overflowed())
    fail(make_fatal(
        sqlstate::kProgramLimitExceeded, "too many notifications are queued for this client",
        "The queue exceeded shared_listen_buffer while the client was not reading or was in a transaction."));
  if (listen_.is_stranded() && between_transactions())
    fail(make_fatal(sqlstate::kAdminShutdown, "database configuration changed",
                    "The database has another server now, on which the session does not listen."));
  const std::size_t local = console_ != nullptr ? console_->memory() : commands_.memory();
  if (const auto error = client_.check_memory(relay_.session_memory() + local)) fail(*error);
}

Monotonic ClientSession::check_times(Monotonic now) {
  using enum TimeState::Phase;
  if (client_.login == nullptr || closing()) return Monotonic::max();
  if (half_close_.expired(now) && waits())
    end("the client disconnected while waiting for a server");
  if (half_close_.active() && has_cancellable_work() &&
      half_close_.is_gone(fd(), output_, parameters_.value("server_encoding"), now))
    on_end_of_input(Stream::Outcome::Failed);
  const bool outdated = client_.config().server_fast_close && !client_.shares_connections() &&
                        connections_.find(BackendCache::is_out_of_date) != nullptr;
  if (outdated && between_transactions() && !reader_.has_batch())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "database configuration changed",
        "The session's server connection was opened with settings that have since changed.",
        "server_fast_close is on."));
  if (closing()) return Monotonic::max();

  const TimeState::Phase busy = waits() ? Waiting : Running;
  const auto [over, next] = timers_.check(phase_ == ClientState::Idle ? Idle : busy, now);
  if (over == TimeOver::NotifyWaiting) {
    Error notice = time_error(over, timers_.limits(), identity().user);
    if (attempt_.behind().any() && phase_ != ClientState::AwaitBackend)
      notice.message = "waiting for the primary, or for a standby to catch up (causal_reads)";
    output_.notice(notice);
  } else if (over != TimeOver::Nothing) {
    time_out(time_error(over, timers_.limits(), identity().user));
  }
  return outdated || half_close_.active() ? std::min(next, now + HalfClose::kCheckInterval) : next;
}

bool ClientSession::may_await_standby() const {
  return client_.modes().synchronous_commits && !exchange_.idle() &&
         recovery_.may_commit(*connections_.active());
}

// Canceling a commit's wait for a standby makes its rows visible, and a retry could rely on them.
void ClientSession::time_out(Error error) {
  if (!may_await_standby()) return kill(std::move(error));
  error.sqlstate = sqlstate::kStatementCompletionUnknown;
  error.hint = "The request was not canceled, because of synchronous_mode, and may still commit.";
  fail(std::move(error));
}

// A server notices a closed connection only when it next writes.
void ClientSession::abort_work() {
  const SetupQuery* query = runner_.foreground();
  if (query == nullptr && exchange_.at_sync_point()) return;
  Backend& backend = query != nullptr ? query->backend : *connections_.active();
  client_.services.detached_cancels.start(backend);
  close(backend);
}

} // namespace weir::child
