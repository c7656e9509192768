#include "child/session/client_session.h"

#include "child/console/console_client.h"
#include "common/base/sqlstate.h"

namespace weir::child {

// False if the loop must wait for an event.
bool ClientSession::take(Step step) {
  switch (step.kind) {
  case Step::Next:
  case Step::Restart: return true;
  case Step::Wait: break;
  case Step::Park: client_.services.waiters.wait(*this); [[fallthrough]];
  case Step::Sleep: set_phase(step.phase); break;
  case Step::AwaitPrimary: return follow_route() || take(admission_.await_primary());
  case Step::Acquire: return request_connection(step.node) != Step::Wait;
  case Step::Query: start(std::move(step.query)); break;
  case Step::Answered: finish(Outcome::Local); [[fallthrough]];
  case Step::PartlyAnswered:
    enforce_limits();
    release();
    while (auto close = local_.next_close()) start(std::move(close));
    return true;
  case Step::Refuse: refuse(std::move(*step.error)); return true;
  case Step::Disconnect: fail(std::move(*step.error)); break;
  case Step::ShutDown: shut_down(); break;
  case Step::Terminate: end("the client ended the session"); break;
  }
  return false;
}

void ClientSession::on_drained() {
  for (const auto& backend : core_.connections.all()) backend->resume_reading();
  resume();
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

void ClientSession::limits_changed() {
  if (!admission_.on_limits_changed(core_.connections.acquiring() && !resolves_commit())) return;
  core_.connections.withdraw();
  serve_again_soon();
}

void ClientSession::resume_read() {
  if (is_one_of(core_.phase, ClientState::AwaitReplay, ClientState::AwaitPrimary)) {
    set_phase(ClientState::Idle);
    run();
  } else if (core_.phase == ClientState::AwaitBackend && !resolves_commit() &&
             admission_.review_lag_fallback()) {
    core_.connections.withdraw();
    serve_again_soon();
  }
}

void ClientSession::resume_parked() {
  constexpr Milliseconds kLookupTime{5000};
  if (core_.phase == ClientState::AwaitCommit) return resolve_commit();
  if (core_.phase > ClientState::AwaitBackend) {
    set_phase(ClientState::Idle);
    run();
  } else if (core_.phase == ClientState::Idle && tracking_.awaits_lookups()) {
    tracking_.verify();
    enforce_limits();
    release();
  } else if (core_.phase == ClientState::Idle && tracking_.has_timed_pin()) {
    release();
  }
  if (core_.phase <= ClientState::InExchange && core_.reader.has_open_batch()) {
    run();
    if (core_.reader.has_open_batch() && !blocked()) return;
  }
  // In session pooling no other client depends on a lookup.
  const bool looks_up = tracking_.awaits_lookups() &&
                        (client_.shares_connections() || !idle_for(client_.now(), kLookupTime));
  if (core_.phase <= ClientState::AwaitBackend && !looks_up && !tracking_.has_timed_pin())
    client_.services.waiters.remove(*this);
}

void ClientSession::on_backend(std::unique_ptr<Backend> backend) {
  set_phase(ClientState::Idle);
  hold(std::move(backend));
  resolves_commit() ? resolve_commit() : run();
}

void ClientSession::on_backend_failed(int node, const AcquireFailure& failure) {
  core_.connections.request_failed();
  if (closing()) return;
  if (resolves_commit()) {
    take(Step::park(ClientState::AwaitCommit));
    return;
  }
  set_phase(ClientState::Idle);
  recover(recovery_.on_acquire_failed(node, failure), Outcome::Local);
}

void ClientSession::start(SetupQueryPtr query) {
  if (query->handler) set_phase(ClientState::Preparing);
  core_.runner.start(std::move(query), [this](SetupQuery& done, InternalResult& result) {
    on_setup_done(done, result);
  });
}

void ClientSession::roll_back_abandoned() {
  while (auto rollback = setup_.roll_back_abandoned()) start(std::move(rollback));
}

void ClientSession::on_setup_done(SetupQuery& query, InternalResult& result) {
  setup_.on_result(query.backend, result);
  if (!query.handler) {
    if (result.error) lose(query.backend, *result.error, CloseCause::SetupFailed);
    release();
    return resume();
  }
  set_phase(ClientState::Idle);
  SetupOutcome outcome =
      result.lost && !query.handles_loss ? SetupOutcome::Continue : query.handler(result);
  if (result.lost) {
    on_backend_lost(query.backend, *result.error);
    if (!recovery_.on_setup_lost()) outcome = SetupOutcome::Refuse;
  }
  if (!closing()) follow(outcome, query.backend, result);
  resolves_commit() ? resolve_commit() : run();
}

void ClientSession::follow(SetupOutcome outcome, Backend& backend, InternalResult& result) {
  switch (outcome) {
  case SetupOutcome::Continue: break;
  case SetupOutcome::Release:
    enforce_limits(); // a probe may have added settings and statements
    core_.timers.schedule();
    return release();
  case SetupOutcome::Moved:
    roll_back_abandoned();
    if (auto query = setup_.keep_tied_standby()) start(std::move(query));
    break;
  case SetupOutcome::SkipNode: return recovery_.on_setup_failed(backend, true);
  case SetupOutcome::Reconnect: return recovery_.on_setup_failed(backend, false);
  case SetupOutcome::AwaitPrimary: take(Step::AwaitPrimary); break;
  case SetupOutcome::Refuse:
    refuse(*result.error, backend.node() == core_.transaction.node());
    break;
  case SetupOutcome::Disconnect: return fail(*result.error);
  }
}

void ClientSession::refuse(Error error, bool on_server) {
  statistics_.on_refused();
  set_phase(ClientState::Idle);
  recover(recovery_.refuse(std::move(error), on_server), Outcome::Local);
}

void ClientSession::on_backend_lost(Backend& backend, const Error& error) {
  lose(backend, error, CloseCause::ServerClosed);
}

void ClientSession::lose(Backend& backend, const Error& error, CloseCause cause) {
  if (!closing()) recover(recovery_.on_lost(backend, error, cause), Outcome::Lost);
}

void ClientSession::recover(Recovery::Verdict verdict, Outcome answered) {
  using Action = Recovery::Action;
  switch (verdict.action) {
  case Action::Continue: return resume();
  case Action::Retry: return finish(Outcome::Retry);
  case Action::Completed:
  case Action::Answered:
    finish(answered);
    roll_back_abandoned();
    return release();
  case Action::FailTransaction: return finish_aside(true);
  case Action::DropTransaction: return recovery_.drop_transaction(std::move(verdict.error));
  case Action::ResolveCommit: return resolve_commit();
  case Action::AwaitPrimary: take(Step::park(ClientState::AwaitPrimary)); return;
  case Action::Refuse: return refuse(std::move(verdict.error));
  case Action::Disconnect: return fail(std::move(verdict.error));
  case Action::Close: return end(verdict.error.one_line());
  }
}

void ClientSession::finish_aside(bool failed) {
  if (auto query = recovery_.finish_aside(failed, [this](Outcome outcome) { finish(outcome); }))
    start(std::move(query));
}

void ClientSession::resolve_commit() {
  const auto answer = [this](std::string_view status) { answer_commit(status); };
  if (closing()) return;
  const AskOutcome next = recovery_.lost_commit().next_step(core_.wait_deadline());
  if (next == AskOutcome::GiveUp) return answer({});
  take(Step::park(ClientState::AwaitCommit));
  const int primary = client_.nodes().primary;
  if (next == AskOutcome::Primary &&
      (core_.connections.at(primary) != nullptr || request_connection(primary) == Step::Next) &&
      !core_.connections.is_busy(*core_.connections.at(primary)))
    start(recovery_.lost_commit().query(*core_.connections.at(primary), answer));
}

void ClientSession::answer_commit(std::string_view status) {
  if (auto fatal = recovery_.answer_commit(status)) return fail(std::move(*fatal));
  finish(Outcome::Lost);
}

bool ClientSession::follow_route() {
  if (resolves_commit() || !pooling_.follow_route()) return false;
  reads_.suspend();
  return true;
}

void ClientSession::nodes_changed(bool grown) {
  if (client_.servers == nullptr || !client_.servers->replicates()) return;
  if (recovery_.on_nodes_changed(grown)) {
    set_phase(ClientState::Idle);
    resume();
  }
  if (!recovery_.follow_nodes()) scheduler_.defer([this] { nodes_changed(false); });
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
  if (client_.login == nullptr || report().activity().fingerprint == 0) return;
  client_.write_log(log::Level::Log, "canceling statement {:016x} at an administrator's request",
                    report().activity().fingerprint);
  cancel_batch();
}

void ClientSession::cancel_batch() {
  if (closing()) return;
  if (!waits() && core_.phase != ClientState::Sharing) {
    return recovery_.cancel_running([this] {
      release();
      resume();
    });
  }
  reads_.abandon();
  core_.connections.withdraw();
  if (resolves_commit()) return answer_commit({});
  take(recovery_.cancel_waiting());
}

void ClientSession::enforce_limits() {
  if (auto error = tracking_.fatal_error()) fail(std::move(*error));
  const std::size_t local = console_ != nullptr ? console_->memory() : local_.memory();
  if (const auto error = client_.check_memory(relay_.session_memory() + local)) fail(*error);
}

Monotonic ClientSession::check_times(Monotonic now) {
  if (client_.login == nullptr || closing()) return Monotonic::max();
  if (core_.half_close.expired(now) && waits())
    end("the client disconnected while waiting for a server");
  if (recovery_.client_is_gone(fd(), now)) on_end_of_input(Stream::Outcome::Failed);
  const bool outdated = client_.config().server_fast_close && !client_.shares_connections() &&
                        core_.connections.find(BackendCache::is_out_of_date) != nullptr;
  if (outdated && between_transactions() && !core_.reader.has_batch())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "database configuration changed",
        "The session's server connection was opened with settings that have since changed.",
        "server_fast_close is on."));
  if (closing()) return Monotonic::max();

  auto [error, next] = core_.check_timers(now);
  if (error) fail(recovery_.on_timeout(std::move(*error)));
  return outdated || core_.half_close.active() ? std::min(next, now + HalfClose::kCheckInterval)
                                               : next;
}

// After a violated invariant, nothing that the session holds can be trusted.
void ClientSession::fail_internally() {
  while (!core_.connections.empty()) pooling_.close(*held().front(), CloseCause::InternalError);
  fail(make_fatal(sqlstate::kInternalError, "an internal check of pgweir failed",
                  "The log of pgweir names the check."));
}

} // namespace weir::child
