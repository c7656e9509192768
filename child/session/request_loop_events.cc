#include "child/session/request_loop.h"

#include "child/login/access_check.h"
#include "child/login/failure_cause.h"
#include "common/base/sqlstate.h"

namespace weir::child {

RequestLoop::RequestLoop(ClientContext& client, int slot, ClientConnection& connection,
                         Stream& stream, InputScheduler& scheduler)
    : SessionParts(client, stream, scheduler, *this, *this), client_(client),
      connection_(connection), stream_(stream), scheduler_(scheduler), slot_(slot) {}

RequestLoop::~RequestLoop() = default;

void RequestLoop::on_welcomed() {
  set_phase(ClientState::Idle);
  release();
}

// False if the loop must wait for an event.
bool RequestLoop::take(Step step) {
  switch (step.kind) {
  case Step::Next:
  case Step::Restart: return true;
  case Step::Wait: break;
  case Step::Park: client_.services.waiters.wait(*this); [[fallthrough]];
  case Step::Sleep: set_phase(step.phase); break;
  case Step::AwaitPrimary: return follow_route() || take(admission.await_primary());
  case Step::Acquire: return request_connection(step.node) != Step::Wait;
  case Step::Query: start(std::move(step.query)); break;
  case Step::Answered: finish(Outcome::Local); [[fallthrough]];
  case Step::PartlyAnswered:
    enforce_limits();
    release();
    while (auto close = local.next_close()) start(std::move(close));
    return true;
  case Step::Refuse: refuse(std::move(*step.error)); return true;
  case Step::Disconnect: fail(std::move(*step.error)); break;
  case Step::ShutDown: kill(); break;
  case Step::Terminate: connection_.end("the client ended the session"); break;
  }
  return false;
}

void RequestLoop::serve_again() {
  set_phase(ClientState::Idle);
  scheduler_.run_now();
}

void RequestLoop::serve_again_soon() {
  set_phase(ClientState::Idle);
  scheduler_.run_soon();
}

void RequestLoop::on_channel_offered() {
  core.attempt.set_early_read({}); // a channel cannot hold its reply; it is routed anew
  core.connections.withdraw();
  serve_again();
}

void RequestLoop::limits_changed() {
  if (!admission.on_limits_changed(core.connections.acquiring() && !resolves_commit())) return;
  core.connections.withdraw();
  serve_again_soon();
}

void RequestLoop::resume_read() {
  if (is_one_of(core.phase, ClientState::AwaitReplay, ClientState::AwaitPrimary)) {
    serve_again();
  } else if (core.phase == ClientState::InExchange && core.attempt.is_early()) {
    release_reply();
  } else if (core.phase == ClientState::AwaitBackend && !resolves_commit() &&
             admission.review_lag_fallback()) {
    core.connections.withdraw();
    serve_again_soon();
  }
}

void RequestLoop::resume_parked() {
  constexpr Milliseconds kLookupTime{5000};
  if (core.phase == ClientState::AwaitCommit) return resolve_commit();
  if (core.phase > ClientState::AwaitBackend) {
    serve_again();
  } else if (core.phase == ClientState::Idle && tracking.effects.awaits_catalog()) {
    tracking.verify();
    enforce_limits();
    release();
  } else if (core.phase == ClientState::Idle && tracking.effects.has_timed_pin()) {
    release();
  }
  if (core.phase <= ClientState::InExchange && core.reader.has_open_batch()) {
    scheduler_.run_now();
    if (core.reader.has_open_batch() && !blocked()) return;
  }
  // In session pooling no other client depends on a lookup.
  const bool looks_up =
      tracking.effects.awaits_catalog() &&
      (client_.shares_connections() || !core.idle_for(client_.now(), kLookupTime));
  if (core.phase <= ClientState::AwaitBackend && !looks_up && !tracking.effects.has_timed_pin())
    client_.services.waiters.remove(*this);
}

// While the pause lasts, pgweir's own SHOW and PGPOOL commands are answered without the check.
bool RequestLoop::awaits_login_check(Batch& batch) {
  reads.suspend();
  const bool is_paused = client_.services.control.state().paused(client_.identity.database);
  if (is_paused && local.is_own_command(batch)) return false;
  set_phase(ClientState::AwaitBackend);
  if (login_check_ == nullptr) {
    login_check_ =
        start_deferred_check(client_.services, client_.identity, client_.secret,
                             [this](const Status& outcome) { on_login_checked(outcome); });
  }
  return true;
}

void RequestLoop::on_login_checked(const Status& outcome) {
  login_check_.reset();
  // The statement was canceled. The next one starts another check.
  if (core.phase != ClientState::AwaitBackend) return;
  if (!outcome) {
    client_.write_log(log::Level::Log, "login failed: {}", outcome.error().message);
    count_failed_login(client_.services.runtime, failure_cause({outcome.error().sqlstate}));
    if (client_.standby_only)
      client_.services.backends.forget_refusals(client_.identity.key.target());
    return fail(outcome.error());
  }
  client_.check_deferred = false;
  serve_again();
}

void RequestLoop::on_backend(std::unique_ptr<Backend> backend) {
  set_phase(ClientState::Idle);
  hold(std::move(backend));
  resolves_commit() ? resolve_commit() : scheduler_.run_now();
}

void RequestLoop::on_backend_failed(int node, const AcquireFailure& failure) {
  core.connections.request_failed();
  if (closing()) return;
  if (resolves_commit()) {
    take(Step::park(ClientState::AwaitCommit));
    return;
  }
  set_phase(ClientState::Idle);
  recover(recovery.on_acquire_failed(node, failure), Outcome::Local);
}

void RequestLoop::start(SetupQueryPtr query) {
  if (query->companion != nullptr) start(std::move(query->companion));
  if (query->handler) set_phase(ClientState::Preparing);
  core.runner.start(std::move(query), [this](SetupQuery& done, InternalResult& result) {
    on_setup_done(done, result);
  });
}

void RequestLoop::roll_back_abandoned() {
  setup.connection.anchor.end_unused();
  while (auto rollback = setup.connection.roll_back_abandoned()) start(std::move(rollback));
}

void RequestLoop::on_setup_done(SetupQuery& query, InternalResult& result) {
  setup.on_result(query.backend, result);
  statistics.meter.on_own_query(query.backend, query.sent_at);
  if (!query.handler) {
    if (query.listener) query.listener(result);
    const bool is_unusable = query.listener ? result.lost : result.error.has_value();
    if (is_unusable) lose(query.backend, *result.error, CloseCause::SetupFailed);
    release();
    return resume();
  }
  set_phase(ClientState::Idle);
  SetupOutcome outcome =
      result.lost && !query.handles_loss ? SetupOutcome::Continue : query.handler(result);
  if (result.lost) {
    on_backend_lost(query.backend, *result.error);
    if (!recovery.on_setup_lost()) outcome = SetupOutcome::Refuse;
  }
  if (!closing()) follow(outcome, query.backend, result);
  resolves_commit() ? resolve_commit() : scheduler_.run_now();
}

void RequestLoop::follow(SetupOutcome outcome, Backend& backend, InternalResult& result) {
  switch (outcome) {
  case SetupOutcome::Continue: break;
  case SetupOutcome::Release:
    enforce_limits(); // a probe may have added settings and statements
    core.timers.schedule();
    return release();
  case SetupOutcome::Moved:
    roll_back_abandoned();
    if (auto query = setup.connection.keep_tied_standby()) start(std::move(query));
    break;
  case SetupOutcome::SkipNode: return recovery.on_setup_failed(backend, true);
  case SetupOutcome::Reconnect: return recovery.on_setup_failed(backend, false);
  case SetupOutcome::AwaitPrimary: take(Step::AwaitPrimary); break;
  case SetupOutcome::Refuse:
    refuse(*result.error, backend.node() == core.transaction.node());
    break;
  case SetupOutcome::Disconnect: return fail(*result.error);
  }
}

void RequestLoop::refuse(Error error, bool on_server) {
  set_phase(ClientState::Idle);
  recover(recovery.refuse(std::move(error), on_server), Outcome::Local);
}

void RequestLoop::on_backend_lost(Backend& backend, const Error& error) {
  lose(backend, error, CloseCause::ServerClosed);
}

void RequestLoop::lose(Backend& backend, const Error& error, CloseCause cause) {
  if (!closing()) recover(recovery.on_lost(backend, error, cause), Outcome::Lost);
}

void RequestLoop::recover(Recovery::Verdict verdict, Outcome answered) {
  using enum Recovery::Action;
  switch (verdict.action) {
  case CheckLogin: client_.check_deferred = true; [[fallthrough]];
  case Continue: return resume();
  case Retry: return finish(Outcome::Retry);
  case Completed:
  case Answered:
    finish(answered);
    roll_back_abandoned();
    return release();
  case FailTransaction: return finish_aside(true);
  case DropTransaction: return recovery.drop_transaction(std::move(verdict.error));
  case ResolveCommit: return resolve_commit();
  case AwaitPrimary: take(Step::park(ClientState::AwaitPrimary)); return;
  case Refuse: return refuse(std::move(verdict.error));
  case Disconnect: return fail(std::move(verdict.error));
  case Close: return connection_.end(verdict.error.one_line());
  }
}

void RequestLoop::finish_aside(bool failed) {
  if (auto query = recovery.finish_aside(failed, [this](Outcome outcome) { finish(outcome); }))
    start(std::move(query));
}

void RequestLoop::resolve_commit() {
  const auto answer = [this](std::string_view status) { answer_commit(status); };
  if (closing()) return;
  const AskOutcome next = recovery.commit.next_step();
  if (next == AskOutcome::GiveUp) return answer({});
  take(Step::park(ClientState::AwaitCommit));
  const int primary = client_.nodes().primary;
  if (next == AskOutcome::Primary &&
      (core.connections.at(primary) != nullptr || request_connection(primary) == Step::Next) &&
      !core.connections.is_busy(*core.connections.at(primary)))
    start(recovery.commit.query(*core.connections.at(primary), answer));
}

void RequestLoop::answer_commit(std::string_view status) {
  tracking.writes.on_transaction_end();
  if (auto fatal = recovery.commit.answer(status)) return fail(std::move(*fatal));
  finish(Outcome::Lost);
}

bool RequestLoop::follow_route() {
  if (resolves_commit() || !pooling.follow_route()) return false;
  reads.suspend();
  return true;
}

void RequestLoop::nodes_changed(bool grown) {
  if (client_.servers == nullptr) return;
  if (client_.servers->replicates() && recovery.on_nodes_changed(grown)) {
    set_phase(ClientState::Idle);
    resume();
  }
  if (!recovery.follow_nodes()) scheduler_.defer([this] { nodes_changed(false); });
}

void RequestLoop::config_changed() {
  client_.overrides.rebase(client_.services.runtime.config(), client_.is_administrator());
  reads.suspend();
  if (client_.login == nullptr || closing()) return;
  if (!client_.route().server) return kill("database removed");
  on_config_changed();
  if (tracking.listen.active()) resume(); // its channels may be on another server now
  if (core.between_transactions()) follow_route();
}

void RequestLoop::cancel_batch() {
  if (closing()) return;
  if (const SetupQuery* query = core.runner.foreground(); query && query->is_cancelable) {
    query->backend.taint(CloseCause::Canceled); // the request may arrive late
    client_.services.detached_cancels.start(query->backend);
  }
  if (!core.waits() && core.phase != ClientState::Sharing) {
    const bool was_early = core.attempt.is_early();
    routing.early.on_cancel();
    recovery.cancel_running([this] {
      release();
      resume();
    });
    if (was_early) release_reply();
    return;
  }
  reads.abandon();
  core.connections.withdraw();
  if (resolves_commit()) return answer_commit({});
  take(recovery.cancel_waiting());
}

void RequestLoop::take_back_batch() {
  const bool awaits_server =
      is_one_of(core.phase, ClientState::AwaitBackend, ClientState::AwaitPrimary);
  const bool has_had_effect = core.attempt.resent() || resolves_commit() ||
                              setup.signal != nullptr || !tracking.listen.can_carry();
  if (!awaits_server || has_had_effect || !core.exchange.at_sync_point()) return;
  reads.abandon();
  reads.suspend();
  core.connections.withdraw();
  routing.limits.release();
  set_phase(ClientState::Idle);
  core.reader.restart();
  core.attempt = {};
  recovery.next_batch();
  reads.next_batch();
  setup.next_batch();
  release();
}

void RequestLoop::leave_unused_transaction() {
  const bool is_at_rest = core.phase == ClientState::Idle && core.exchange.at_sync_point() &&
                          !core.reader.has_batch() && core.anchor() == nullptr;
  if (!is_at_rest || core.connections.is_busy(*core.connections.at(core.transaction.node())))
    return;
  core.transaction.detach();
  roll_back_abandoned();
}

void RequestLoop::hold(std::unique_ptr<Backend> backend, const std::vector<std::string>& obsolete) {
  Backend& held = *backend;
  hold(std::move(backend));
  std::string messages;
  for (const std::string& name : obsolete) wire::encode_close(messages, 'S', name);
  if (!messages.empty() && !closing() && held.alive())
    start(setup_named(held, std::move(messages)));
}

void RequestLoop::enforce_limits() {
  if (auto error = fatal_error()) fail(std::move(*error));
}

void RequestLoop::kill(std::string_view why) {
  kill(make_fatal(sqlstate::kAdminShutdown, std::string(why)));
}

void RequestLoop::kill(Error error) {
  recovery.abort_work();
  fail(std::move(error));
}

// After a violated invariant, nothing that the session holds can be trusted.
void RequestLoop::fail_internally() {
  pooling.close_all(CloseCause::InternalError);
  fail(make_fatal(sqlstate::kInternalError, "an internal check of pgweir failed",
                  "The log of pgweir names the check."));
}

void RequestLoop::close() {
  statistics.on_end();
  reads.abandon();
  set_phase(ClientState::Closing);
  login_check_.reset();
  on_end();
  leave();
}

} // namespace weir::child
