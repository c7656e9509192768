#include "child/session/client_session.h"

#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/session/setup/local_capture.h"

namespace weir::child {

// A client without a connection is read last, because this turn's replies free connections.
void ClientSession::on_readable() {
  if (!core_.connections.empty() || !client_.shares_connections() ||
      client_.loop().events_are_done())
    return receive();
  scheduler_.read_last([this] {
    if (!closing() && stream_.reading()) receive();
  });
}

void ClientSession::receive() {
  constexpr std::size_t kLoginReadSize = 4096;
  const std::span<std::byte> buffer = client_.services.runtime.scratch();
  const Stream::ReadResult got =
      stream_.read(buffer.first(login_ != nullptr ? kLoginReadSize : Runtime::kReadSize));
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (got.outcome != Stream::Outcome::Data) return on_end_of_input(got.outcome);
  core_.timers.on_activity(client_.now());
  client_.traffic.count(shmem::Traffic::Received, got.count);
  if (relay_.on_input()) {
    stream_.uncork();
    next_batch();
  }
  core_.reader.append(buffer.first(got.count));
  run();
}

void ClientSession::run() {
  constexpr std::size_t kInputHighMark = 2 * Batch::kLimit;
  if (!scheduler_.enter()) return;
  while (core_.reader.has_input() && !blocked()) {
    Step step = read();
    if (step != Step::Restart && !take(std::move(step)) && !scheduler_.take_repeat()) break;
  }
  scheduler_.leave();
  core_.reader.keep();

  if (core_.cancel.take_postponed()) cancel_batch();
  if (tracking_.listens()) {
    enforce_limits();
    if (tracking_.deliver_notifications()) release();
  }
  if (closing()) return;
  if (core_.half_close.active()) return on_end_of_input(Stream::Outcome::Closed);
  const bool full =
      core_.server_is_full() ||
      core_.reader.unread().size() > (login_ != nullptr ? login_->input_limit() : kInputHighMark);
  if (full == stream_.reading()) full ? stream_.pause_reading() : stream_.resume_reading();
}

bool ClientSession::blocked() const {
  return relay_.blocks_input() || (core_.exchange.idle() && scheduler_.yielded());
}

[[gnu::always_inline]] inline Step ClientSession::read() {
  if (client_.login == nullptr) return read_raw();
  if (ends_after_transaction_ && !has_open_work()) return Step::ShutDown;
  if (Step step = relay_.read(); step != Step::Next) return step;
  return serve(core_.reader.batch());
}

Step ClientSession::read_raw() {
  const bool console = console_ != nullptr;
  const std::size_t taken =
      console ? console_->take(core_.reader.unread()) : login_->take(core_.reader.unread());
  if (taken == 0) return Step::Wait;
  core_.reader.advance(taken);
  if (console) enforce_limits();
  if (console && core_.reader.has_input()) scheduler_.yield();
  return Step::Restart;
}

// One pass for one batch. After a wait the batch starts again from the top, so each step must be
// repeatable. The replies arrive in on_backend_bytes(), which relays, finishes and releases.
Step ClientSession::serve(Batch& batch) {
  RoutePlan plan;
  if (Step step = begin(batch); step != Step::Next) return step;
  if (Step step = reads_.start(batch); step != Step::Next) return step;
  const bool is_plain = reads_.active();
  if (Step step = is_plain ? Step::Next : route(batch, plan); step != Step::Next) return step;
  if (Step step = admission_.admit(batch, plan, is_plain); step != Step::Next) return step;
  if (Step step = acquire(); step != Step::Next) return step;
  Backend& backend = *core_.connections.at(core_.attempt.node());
  if (Step step = set_up(backend, batch, plan); step != Step::Next) return step;
  return send(backend, batch, plan);
}

[[gnu::always_inline]] inline Step ClientSession::begin(Batch& batch) {
  core_.timers.on_query(client_.now());
  if (client_.check_deferred && awaits_login_check(batch)) return Step::Wait;
  if (client_.standby_only != client_.wants_standby()) [[unlikely]]
    pooling_.change_route();
  if (core_.transaction.has_unread_locals()) [[unlikely]]
    return Step::run(capture_locals(core_));
  routing_.on_batch();
  return recovery_.on_batch();
}

// Code that the session ran counts as lost state unless it is examined before its connection
// closes.
Step ClientSession::examine_moved_primary() {
  if (!node_changes().has_moved_primary()) return Step::Next;
  tracking_.verify();
  if (Step step = tracking_.await_lookups(); step != Step::Next) return step;
  release();
  return blocked() ? Step::Wait : Step::Next;
}

Step ClientSession::route(Batch& batch, RoutePlan& plan) {
  if (Step step = examine_moved_primary(); step != Step::Next) return step;
  recovery_.close_outdated(false);
  if (!tracking_.verify()) enforce_limits();
  if (closing()) return Step::Wait;
  local_.resolve(batch);
  // After an error the server ignores everything up to Sync.
  if (core_.exchange.replies().skipping()) return send(*core_.connections.active(), batch, plan);
  if (Step step = local_.answer(batch); step != Step::Next) return step;
  if (Step step = setup_.locate_signalled(batch); step != Step::Next) return step;
  if (Step step = routing_.route(batch, plan); step != Step::Next) return step;
  return pooling_.check_startup(batch);
}

Step ClientSession::acquire() {
  if (reads_.active() && reads_.share()) return Step::sleep(ClientState::Sharing);
  const int node = core_.attempt.node();
  Backend* backend = core_.connections.at(node);
  if (backend == nullptr) return request_connection(node);
  if (Step step = pooling_.reuse(*backend); step != Step::Next) return step;
  if (!pooling_.is_evicted(*backend)) return Step::Next;
  if (Step step = tracking_.await_lookups(); step != Step::Next) return step;
  release();
  return core_.connections.at(node) == backend && !core_.connections.is_busy(*backend) && !blocked()
             ? Step::Next
             : Step::Restart;
}

Step::Kind ClientSession::request_connection(int node) {
  if (client_.is_rerouted() && follow_route()) return Step::Restart;
  BackendCache::Acquired got = pooling_.request(node, resolves_commit(), *this);
  if (got.backend != nullptr) {
    hold(std::move(got.backend));
    return core_.connections.at(node) != nullptr ? Step::Next : Step::Restart;
  }
  if (got.full) return Step::Restart;
  if (got.failure) on_backend_failed(node, *got.failure);
  if (core_.connections.acquiring()) set_phase(ClientState::AwaitBackend);
  if (core_.connections.acquiring() && reads_.active()) reads_.on_queued();
  pooling_.on_unserved(got.queued);
  if (core_.connections.empty() &&
      client_.services.control.state().shutdown == shmem::PoolerAction::WaitForServers)
    kill("server shutting down");
  return Step::Wait;
}

void ClientSession::hold(std::unique_ptr<Backend> backend) {
  backend->session_slot = slot_;
  if (!backend->row_is_old) client_.services.backend_rows.note_lent(*backend);
  if (!pooling_.hold(std::move(backend), *this)) fail_internally();
}

[[gnu::always_inline]] inline Step ClientSession::set_up(Backend& backend, Batch& batch,
                                                         const RoutePlan& plan) {
  if (client_.standby_only && recovery_.leave_former_standby()) return Step::Restart;
  if (Step step = setup_.check(backend, reads_.active()); step != Step::Next) return step;
  return reads_.active() ? reads_.prepare(backend, batch) : setup_.prepare(backend, batch, plan);
}

Step ClientSession::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  if (reads_.active() && reads_.share(&backend)) return Step::sleep(ClientState::Sharing);
  if (!relay_.activate(backend, *this)) {
    fail_internally();
    return Step::Wait;
  }
  set_phase(ClientState::InExchange);
  if (core_.exchange.at_sync_point())
    client_.traffic.asks(client_.now(), !core_.transaction.idle(), core_.attempt.resent());
  routing_.on_sent(backend, client_.now());
  relay_.before_send(backend, batch, plan);
  reads_.before_send(backend);
  reads_.active() ? reads_.send(backend, batch) : relay_.send(backend, batch, plan);
  if (!core_.exchange.retains()) next_batch();
  return Step::Restart;
}

std::size_t ClientSession::on_backend_bytes(Backend& backend, Bytes bytes) {
  if (closing()) return bytes.size();
  if (&backend == core_.connections.active()) {
    if (relay_.in_prelude()) return relay_prelude(backend, bytes);
    if (reads_.take_reply(backend, bytes)) {
      finish_read(Outcome::Relayed);
      return bytes.size();
    }
    routing_.on_reply(backend);
  }
  const bool was_withholding = relay_.is_withholding();
  const std::size_t taken = relay(backend, bytes);
  stream_.uncork();
  if (closing()) return bytes.size();
  relay_.on_fed(backend, *this);
  if (core_.exchange.idle() || core_.half_close.active() || was_withholding) resume();
  if (taken == bytes.size()) {
    release();
  } else if (core_.exchange.idle()) {
    scheduler_.defer([this] { release(); }); // when the connection has stored the remainder
  }
  return taken;
}

std::size_t ClientSession::relay_prelude(Backend& backend, Bytes bytes) {
  const auto [outcome, taken] = relay_.read_prelude(backend, bytes);
  switch (outcome) {
  case PreludeAnswers::Outcome::Pending: return taken;
  case PreludeAnswers::Outcome::Invalid:
    lose(backend,
         make_error(sqlstate::kProtocolViolation,
                    fmt::format("node {} sent an unexpected message", backend.node())),
         CloseCause::UnexpectedData);
    return bytes.size();
  case PreludeAnswers::Outcome::Refused:
    relay_.on_prelude_refused(backend, pooling_);
    finish(Outcome::Retry);
    return bytes.size();
  case PreludeAnswers::Outcome::Done: break;
  }
  if (relay_.on_prelude_done()) {
    next_batch();
    resume();
  }
  return taken < bytes.size() ? taken + on_backend_bytes(backend, bytes.subspan(taken)) : taken;
}

std::size_t ClientSession::relay(Backend& backend, Bytes bytes) {
  using Event = ReplyRelay::Event;
  for (std::size_t taken = 0; taken < bytes.size() && !closing();) {
    const auto [event, count] = relay_.feed(backend, bytes.subspan(taken));
    client_.traffic.count(shmem::Traffic::Sent, count);
    taken += count;
    switch (event) {
    case Event::NeedMore: return taken;
    case Event::Ready: on_ready(backend); break;
    case Event::RestoreStartup:
      start(relay_.restore_startup(backend, [this, &backend] { on_ready(backend); }));
      return taken;
    case Event::Lost: lose(backend, relay_.take_error(), relay_.loss_cause()); return bytes.size();
    case Event::Disconnect: fail(relay_.take_error()); break;
    }
  }
  return bytes.size();
}

void ClientSession::on_ready(Backend& backend) {
  if (relay_.on_ready(backend) == Outcome::Retry) return finish(Outcome::Retry);
  if (core_.attempt.aside()) return finish_aside(core_.exchange.failed());
  local_.on_ready(backend);
  finish(Outcome::Relayed);
}

// The only end of an exchange. The transaction already has its new status.
void ClientSession::finish(Outcome outcome) {
  const bool batch_ends = outcome == Outcome::Local || core_.exchange.retains();
  const bool synced = outcome != Outcome::Local || core_.reader.batch().ends_exchange();
  routing_.on_answered(outcome);
  reads_.on_finished(is_one_of(outcome, Outcome::Relayed, Outcome::Local));
  statistics_.on_answered(outcome);
  core_.on_answered(outcome);
  if (outcome != Outcome::Retry) {
    if (core_.exchange.at_sync_point())
      client_.traffic.answered(client_.now(), core_.transaction.idle());
    if (batch_ends) next_batch();
  }
  core_.on_finished(outcome);
  prepared_.on_finished(outcome);
  if (outcome == Outcome::Lost) {
    reads_.next_batch();
    setup_.on_lost();
    tracking_.on_lost();
  }
  if (core_.exchange.at_sync_point()) {
    set_phase(ClientState::Idle);
    if (synced && (core_.transaction.idle() || outcome == Outcome::Lost)) {
      prepared_.on_transaction_end();
      local_.on_transaction_end();
    }
  }
  resume();
}

// The end of every read that ReadPath has answered. It has not changed the session, so a connection
// that was acquired for it needs no probe.
void ClientSession::finish_read(Outcome outcome) {
  finish(outcome);
  const bool is_free =
      outcome == Outcome::Relayed || (core_.transaction.idle() && core_.connections.empty());
  if (is_free && client_.shares_connections()) release_unpinned(Pin::None);
}

void ClientSession::on_read_done(Monotonic sent_at) {
  client_.traffic.asks(sent_at, !core_.transaction.idle(), false);
  finish_read(Outcome::Local);
}

void ClientSession::next_batch() {
  core_.next_batch();
  recovery_.next_batch();
  reads_.next_batch();
  setup_.next_batch();
}

// Returns the connections to the pool if the session is between transactions and not pinned.
void ClientSession::release() {
  const bool shares = client_.shares_connections();
  if (tracking_.awaits_lookups() && !closing() && (shares || client_.servers->knows_roles()))
    client_.services.waiters.wait(*this);
  // A transaction may have left its standby or its anchor open until now.
  if (core_.exchange.at_sync_point() && core_.phase == ClientState::Idle) roll_back_abandoned();
  if (Step step = setup_.before_release(*this); step != Step::Next) {
    if (step == Step::Query) start(std::move(step.query));
    return;
  }
  if (shares) release_unpinned(pooling_.pin());
  reads_.judge_session();
}

[[gnu::always_inline]] inline void ClientSession::release_unpinned(Pin pin) {
  if (!pooling_.release_unpinned(pin)) return fail_internally();
  if (!core_.connections.empty()) return;
  if (client_.is_rerouted()) follow_route();
  client_.services.host.on_idle();
  if (move_to_ >= 0) client_.services.host.migrate_soon(slot_);
}

// Runs the loop after the current event, if there is anything for it to do.
void ClientSession::resume() {
  if (core_.reader.has_input() || !stream_.reading() || tracking_.listens()) scheduler_.run_soon();
}

void ClientSession::set_phase(ClientState phase) {
  using enum ClientState;
  const ClientState old = std::exchange(core_.phase, phase);
  if (old == phase) return;
  if (old == AwaitBackend || old == AwaitFill) reads_.stop_waiting();
  // These change with every transaction. The worker's tick publishes them within a second.
  const auto is_brief = [](ClientState one) { return is_one_of(one, Idle, InExchange, Sharing); };
  if (client_.shares_connections() && is_brief(old) && is_brief(phase)) return;
  WEIR_CHECK(old != Closing);
  waits() ? client_.traffic.waits(client_.now()) : client_.traffic.waits_no_more(client_.now());
  old == Startup || closing() ? publish() : publish_phase();
}

} // namespace weir::child
