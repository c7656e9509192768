#include "child/session/request_loop.h"

#include "child/session/relay/early_end.h"

#include "common/base/invariant.h"

namespace weir::child {

#ifdef NDEBUG
constexpr bool kChecksShortPath = false;
#else
constexpr bool kChecksShortPath = true;
#endif

bool RequestLoop::advance() {
  constexpr int kMaxPasses = 10'000;
  Step step = relay.read();
  if (step == Step::Next) {
    step = serve(core.reader.batch());
    // Two steps that undo each other would otherwise stop all clients of this child.
    if (!WEIR_INVARIANT(core.attempt.count_pass(step == Step::Restart) < kMaxPasses)) {
      fail_internally();
      return false;
    }
  }
  return step == Step::Restart || take(std::move(step));
}

void RequestLoop::after_input() {
  if (core.cancel.take_postponed()) cancel_batch();
  if (!tracking.listen.active()) return;
  enforce_limits();
  if (tracking.deliver_notifications()) release();
}

// One pass for one batch. After a wait the batch starts again from the top, so each step must be
// repeatable. The replies arrive in on_backend_bytes(), which relays, finishes and releases.
Step RequestLoop::serve(Batch& batch) {
  RoutePlan plan;
  core.timers.on_query(client_.now());
  if (client_.check_deferred && awaits_login_check(batch)) return Step::Wait;
  if (Step step = on_batch(); step != Step::Next) return step;
  if (client_.standby_only) [[unlikely]] {
    if (Step step = keep_read_only(core, batch); step != Step::Next) return step;
  }
  if (Step step = reads.start(batch); step != Step::Next) return step;
  if (reads.active()) {
    plan.path = RoutePlan::Path::LoneRead;
  } else if (!routing.route_routine(batch, plan)) {
    if (Step step = route(batch, plan); step != Step::Next) return step;
  }
  if (Step step = admission.admit(batch, plan); step != Step::Next) return step;
  if (Step step = acquire(); step != Step::Next) return step;
  Backend& backend = *core.connections.at(core.attempt.node());
  if (Step step = set_up(backend, batch, plan); step != Step::Next) return step;
  return send(backend, batch, plan);
}

// Code that the session ran counts as lost state unless it is examined before its connection
// closes.
Step RequestLoop::examine_moved_primary() {
  if (!recovery.nodes.has_moved_primary()) return Step::Next;
  tracking.verify();
  if (Step step = tracking.await_lookups(); step != Step::Next) return step;
  release();
  return blocked() ? Step::Wait : Step::Next;
}

Step RequestLoop::route(Batch& batch, RoutePlan& plan) {
  if (Step step = examine_moved_primary(); step != Step::Next) return step;
  recovery.close_outdated(false);
  if (!tracking.verify()) enforce_limits();
  if (closing()) return Step::Wait;
  if (Step step = local.answer(batch); step != Step::Next) return step;
  // After an error the server ignores everything up to Sync.
  if (core.exchange.replies().skipping()) return send(*core.connections.active(), batch, plan);
  if (Step step = setup.locate_signalled(batch); step != Step::Next) return step;
  if (Step step = routing.route(batch, plan); step != Step::Next) return step;
  return pooling.check_startup(batch);
}

Step RequestLoop::acquire() {
  if (reads.active() && reads.share()) return Step::sleep(ClientState::Sharing);
  const int node = core.attempt.node();
  Backend* backend = core.connections.at(node);
  if (backend == nullptr) return request_connection(node);
  if (Step step = pooling.reuse(*backend); step != Step::Next) return step;
  if (!pooling.is_evicted(*backend)) return Step::Next;
  if (Step step = tracking.await_lookups(); step != Step::Next) return step;
  release();
  return core.connections.at(node) == backend && !core.connections.is_busy(*backend) && !blocked()
             ? Step::Next
             : Step::Restart;
}

Step::Kind RequestLoop::request_connection(int node) {
  if (client_.is_rerouted() && follow_route()) return Step::Restart;
  BackendCache::Acquired got = pooling.request(node, resolves_commit(), *this);
  if (got.backend != nullptr) {
    hold(std::move(got.backend));
    return core.connections.at(node) != nullptr ? Step::Next : Step::Restart;
  }
  if (got.full) return Step::Restart;
  if (got.failure) on_backend_failed(node, *got.failure);
  if (core.connections.acquiring()) set_phase(ClientState::AwaitBackend);
  if (core.connections.acquiring() && reads.active()) reads.on_queued();
  pooling.on_unserved(got.queued);
  if (core.connections.empty() && core.transaction.idle() && client_.refuses_new_transactions())
    kill("server shutting down");
  return Step::Wait;
}

void RequestLoop::hold(std::unique_ptr<Backend> backend) {
  backend->session_slot = slot_;
  if (!backend->row_is_old) client_.services.backend_rows.note_lent(*backend);
  if (!pooling.hold(std::move(backend), *this)) fail_internally();
}

[[gnu::always_inline]] inline Step RequestLoop::set_up(Backend& backend, Batch& batch,
                                                       const RoutePlan& plan) {
  if (client_.standby_only && recovery.leave_former_standby()) return Step::Restart;
  if (pooling.has_other_defaults(backend)) [[unlikely]] {
    if (Step step = pooling.avoid_other_defaults(backend, batch); step != Step::Next) return step;
  }
  if (Step step = setup.check(backend, reads.active()); step != Step::Next) return step;
  if (reads.active()) return reads.prepare(backend, batch);
  if (kChecksShortPath && !plan.is_general()) WEIR_CHECK(skips_nothing(backend, batch));
  return setup.prepare(backend, batch, plan);
}

// Whether the general path would do the same with a routine batch.
bool RequestLoop::skips_nothing(Backend& backend, const Batch& batch) {
  Batch copy = batch;
  RoutePlan plan;
  const lb::Target routine = core.attempt.target();
  const std::uint64_t epoch = client_.services.resolver.epoch();
  const bool is_routed = route(copy, plan) == Step::Next;
  if (client_.services.resolver.epoch() != epoch) return true; // the facts have changed meanwhile
  const lb::Target& general = core.attempt.target();
  const bool has_same_target = general.scope == routine.scope && general.cause == routine.cause &&
                               !general.aside && !core.attempt.primary_only();
  return is_routed && has_same_target && !routing.split.needs_primary_first(copy, plan) &&
         setup.connection.next_query(backend, copy, plan) == nullptr;
}

Step RequestLoop::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  if (reads.active() && reads.share(&backend)) return Step::sleep(ClientState::Sharing);
  if (!relay.activate(backend, *this)) {
    fail_internally();
    return Step::Wait;
  }
  set_phase(ClientState::InExchange);
  const std::string_view end_tag = known_end_tag(core, backend, batch);
  on_send(backend, batch, plan);
  if (core.attempt.is_early() &&
      !WEIR_INVARIANT(core.exchange.retention() == Retention::ForRetry)) {
    fail_internally();
    return Step::Wait;
  }
  if (!end_tag.empty()) answer_end_early(core, backend, end_tag);
  return Step::Restart;
}

std::size_t RequestLoop::on_backend_bytes(Backend& backend, Bytes bytes) {
  if (closing()) return bytes.size();
  if (client_.nodes().primary < 0 && recovery.nodes.was_fenced_meanwhile(backend)) {
    lose(backend,
         make_error(sqlstate::kConnectionFailure,
                    fmt::format("node {} is no longer the primary", backend.node())),
         CloseCause::NodeChanged);
    return bytes.size();
  }
  if (&backend == core.connections.active()) {
    if (relay.in_prelude()) return relay_prelude(backend, bytes);
    if (routing.holds_reply(backend)) return hold_reply(backend, bytes);
    if (reads.take_reply(backend, bytes)) {
      finish_read(Outcome::Relayed);
      return bytes.size();
    }
  }
  const bool was_withholding = relay.is_withholding();
  const std::size_t taken = relay_replies(backend, bytes);
  stream_.uncork();
  if (closing()) return bytes.size();
  relay.on_fed(backend, *this);
  if (core.exchange.idle() || core.half_close.active() || was_withholding) resume();
  if (taken == bytes.size()) {
    release();
  } else if (core.exchange.idle()) {
    scheduler_.defer([this] { release(); }); // when the connection has stored the remainder
  }
  return taken;
}

// The connection keeps the bytes, and offers them again after release_reply().
std::size_t RequestLoop::hold_reply(Backend& backend, Bytes bytes) {
  if (bytes.size() > Runtime::kReadSize / 2) backend.pause_reading();
  reads.on_reply_held(backend, bytes);
  routing.load.on_answered(); // the standby's time ends here, and not with the wait
  return 0;
}

void RequestLoop::release_reply() {
  Backend* backend = core.connections.active();
  if (backend == nullptr || routing.holds_reply(*backend)) return;
  backend->resume_reading();
  backend->poke();
}

std::size_t RequestLoop::relay_prelude(Backend& backend, Bytes bytes) {
  const auto [outcome, taken] = relay.read_prelude(backend, bytes);
  switch (outcome) {
  case PreludeAnswers::Outcome::Pending: return taken;
  case PreludeAnswers::Outcome::Invalid:
    lose(backend,
         make_error(sqlstate::kProtocolViolation,
                    fmt::format("node {} sent an unexpected message", backend.node())),
         CloseCause::UnexpectedData);
    return bytes.size();
  case PreludeAnswers::Outcome::Lost:
    lose(backend, make_error(sqlstate::kConnectionFailure, "a pooler has lost the server"),
         CloseCause::ServerClosed);
    return bytes.size();
  case PreludeAnswers::Outcome::Refused: finish(Outcome::Retry); return bytes.size();
  case PreludeAnswers::Outcome::Done: break;
  }
  if (relay.on_prelude_done()) {
    next_batch();
    resume();
  }
  return taken < bytes.size() ? taken + on_backend_bytes(backend, bytes.subspan(taken)) : taken;
}

std::size_t RequestLoop::relay_replies(Backend& backend, Bytes bytes) {
  using Event = ReplyRelay::Event;
  for (std::size_t taken = 0; taken < bytes.size() && !closing();) {
    const auto [event, count] = relay.feed(backend, bytes.subspan(taken));
    client_.traffic.count(shmem::Traffic::Sent, count);
    taken += count;
    switch (event) {
    case Event::NeedMore: return taken;
    case Event::Ready: on_ready(backend); break;
    case Event::RestoreStartup:
      start(tracking.sync.restore_startup(backend, [this, &backend] {
        core.output.ready(backend.status);
        on_ready(backend);
      }));
      return taken;
    case Event::Lost:
      lose(backend, relay.replies.take_error(), relay.replies.loss_cause());
      return bytes.size();
    case Event::Disconnect: fail(relay.replies.take_error()); break;
    }
  }
  return bytes.size();
}

void RequestLoop::on_ready(Backend& backend) {
  if (relay.on_ready(backend) == Outcome::Retry) return finish(Outcome::Retry);
  if (core.attempt.aside()) return finish_aside(core.exchange.failed());
  local.on_ready(backend);
  finish(Outcome::Relayed);
}

void RequestLoop::finish(Outcome outcome) {
  on_finished(outcome);
  if (core.exchange.at_sync_point()) set_phase(ClientState::Idle);
  resume();
}

// The end of every read that ReadPath has answered. It has not changed the session, so a connection
// that was acquired for it needs no probe.
void RequestLoop::finish_read(Outcome outcome) {
  finish(outcome);
  const bool is_free =
      outcome == Outcome::Relayed || (core.transaction.idle() && core.connections.empty());
  if (is_free && client_.shares_connections()) release_unpinned(Pin::None);
}

void RequestLoop::on_read_done(Monotonic sent_at) {
  client_.traffic.asks(sent_at, !core.transaction.idle(), false);
  finish_read(Outcome::Local);
}

// Returns the connections to the pool if the session is between transactions and not pinned.
void RequestLoop::release() {
  const bool shares = client_.shares_connections();
  if (tracking.effects.awaits_catalog() && !closing() && (shares || client_.servers->knows_roles()))
    client_.services.waiters.wait(*this);
  // A transaction may have left its standby or its anchor open until now.
  if (core.exchange.at_sync_point() && core.phase == ClientState::Idle) roll_back_abandoned();
  if (Step step = setup.before_release(*this); step != Step::Next) {
    if (step == Step::Query) start(std::move(step.query));
    return;
  }
  if (shares) release_unpinned(pooling.pin());
  reads.judge_session();
}

[[gnu::always_inline]] inline void RequestLoop::release_unpinned(Pin pin) {
  if (!pooling.release_unpinned(pin)) return fail_internally();
  if (!core.connections.empty()) return;
  if (client_.is_rerouted()) follow_route();
  client_.services.host.on_idle();
  if (move_to_ >= 0) client_.services.host.migrate_soon(slot_);
}

void RequestLoop::resume() {
  if (core.reader.has_input() || !stream_.reading() || tracking.listen.active())
    scheduler_.run_soon();
}

void RequestLoop::set_phase(ClientState phase) {
  using enum ClientState;
  const ClientState old = std::exchange(core.phase, phase);
  if (old == phase) return;
  if (old == AwaitBackend || old == AwaitFill) reads.stop_waiting();
  // These change with every transaction. The worker's tick publishes them within a second.
  const auto is_brief = [](ClientState one) { return is_one_of(one, Idle, InExchange, Sharing); };
  if (client_.shares_connections() && is_brief(old) && is_brief(phase)) return;
  WEIR_CHECK(old != Closing);
  core.waits() ? client_.traffic.waits(client_.now())
               : client_.traffic.waits_no_more(client_.now());
  const SessionReport& report = statistics.report;
  old == Startup || closing() ? report.publish(slot_) : report.publish_phase(slot_);
}

} // namespace weir::child
