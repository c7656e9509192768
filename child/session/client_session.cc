#include "child/session/client_session.h"

#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/pool/leases.h"
#include "child/protocol/statement_identity.h"
#include "child/session/routing/admission.h"
#include "child/session/statistics/message_log.h"
#include "child/state/overruled_state.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"
#include "parser/own_command.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kLookupPatience{1};
constexpr std::chrono::seconds kSamplePatience{5};

} // namespace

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
  if (core_.exchange.retention() == Retention::UnlessPipelined && !core_.exchange.discarding() &&
      !tracking_.sync.in_prelude()) {
    relay_.replies.begin_reply();
    stream_.uncork();
    next_batch();
  }
  core_.reader.append(buffer.first(got.count));
  run();
}

void ClientSession::run() {
  constexpr std::size_t kInputHighMark = 2 * Batch::kLimit;
  if (!scheduler_.enter()) return;
  while (core_.reader.has_input() && !blocked() &&
         (read() != Step::Wait || scheduler_.take_repeat())) {
  }
  scheduler_.leave();
  core_.reader.keep();

  if (core_.cancel.take_postponed()) cancel_batch();
  if (tracking_.listen.active()) enforce_limits();
  if (tracking_.listen.active() && between_transactions()) tracking_.listen.deliver();
  if (tracking_.listen.active() && tracking_.listen.take_release()) release();
  if (closing()) return;
  if (half_close_.active()) return on_end_of_input(Stream::Outcome::Closed);
  const bool full =
      server_is_full() ||
      core_.reader.unread().size() > (login_ != nullptr ? login_->input_limit() : kInputHighMark);
  if (full == stream_.reading()) full ? stream_.pause_reading() : stream_.resume_reading();
}

bool ClientSession::blocked() const {
  if (phase_ > ClientState::InExchange || core_.exchange.retains() ||
      tracking_.listen.owes_ready() || server_is_full())
    return true;
  if (prepared_.types.is_withholding()) return true;
  // While a server replies, a client that does not read slows down that server instead.
  return core_.exchange.idle() &&
         (core_.output.full() || core_.cancel.in_progress() || scheduler_.yielded());
}

bool ClientSession::server_is_full() const {
  return core_.connections.active() != nullptr &&
         core_.connections.active()->pending() > kOutputHighMark;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::read() {
  using Event = BatchReader::Event;
  if (client_.login == nullptr) return read_raw();
  if (ends_after_transaction_ && !has_open_work()) [[unlikely]] {
    shut_down();
    return Step::Wait;
  }
  switch (const Event event = core_.reader.next()) {
  case Event::NeedMore: return core_.reader.has_open_batch() ? await_sync() : Step::Wait;
  case Event::NewBatch:
    if (client_.may_log_traffic()) log_client_messages(client_, core_.reader.batch().bytes);
    core_.cancel.on_new_batch();
    statistics_.meter.on_new_batch();
    prepared_.statements.parse(core_.reader.batch());
    [[fallthrough]];
  case Event::SameBatch: return serve(core_.reader.batch());
  case Event::CopyEnd:
  case Event::CopyData:
    if (client_.may_log_traffic()) log_client_messages(client_, core_.reader.chunk());
    if (event == Event::CopyEnd) core_.exchange.sent_copy_end();
    if (core_.exchange.idle()) { // left over from a failed COPY; a server would ignore it too
      core_.reader.restart();
      break;
    }
    [[fallthrough]];
  case Event::Passthrough:
    if (Backend* backend = core_.connections.active())
      relay_.sender.pass_through(*backend, core_.reader.chunk(), !core_.reader.mid_message());
    break;
  case Event::Skipped:
  case Event::SkippedSync:
    if (const auto error = core_.reader.take_error()) core_.output.error(*error);
    if (event == Event::SkippedSync) core_.output.ready(core_.transaction.status());
    break;
  case Event::Terminate: end("the client ended the session"); break;
  case Event::Violation: fail(*core_.reader.take_error()); break;
  }
  return Step::Restart;
}

ClientSession::Step ClientSession::read_raw() {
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
ClientSession::Step ClientSession::serve(Batch& batch) {
  RoutePlan plan;
  Step step = begin(batch);
  if (step == Step::Next) step = route(batch, plan);
  if (step == Step::Next) step = admit(batch, plan);
  if (step == Step::Next) step = acquire();
  if (step != Step::Next) return step;
  Backend& backend = *core_.connections.at(core_.attempt.node());
  step = check(backend);
  if (step == Step::Next) step = set_up(backend, batch, plan);
  return step == Step::Next ? send(backend, batch, plan) : step;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::begin(Batch& batch) {
  core_.timers.on_query(client_.now());
  if (client_.check_deferred && awaits_login_check(batch)) return Step::Wait;
  routing_.on_batch();
  return recovery_.failures.termination() != nullptr ? await_termination_cause() : Step::Next;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::route(Batch& batch,
                                                                       RoutePlan& plan) {
  switch (reads_.start(batch)) {
  case ReadPath::Start::Routed: return Step::Next;
  case ReadPath::Start::Answered: return Step::Restart;
  case ReadPath::Start::AwaitsFill: return wait(ClientState::AwaitFill);
  case ReadPath::Start::NeedsPlan: break;
  }
  return make_plan(batch, plan);
}

// Code that the session ran counts as lost state unless it is examined before its connection
// closes.
ClientSession::Step ClientSession::examine_moved_primary() {
  if (!recovery_.nodes.has_moved_primary()) return Step::Next;
  tracking_.effects.verify();
  if (tracking_.effects.awaits_catalog() && !core_.has_waited(kLookupPatience))
    return wait(ClientState::AwaitCatalog);
  release();
  return blocked() ? Step::Wait : Step::Next;
}

ClientSession::Step ClientSession::make_plan(Batch& batch, RoutePlan& plan) {
  if (const Step step = examine_moved_primary(); step != Step::Next) return step;
  close_outdated(false);
  tracking_.effects.verify();
  tracking_.writes.verify();
  if (tracking_.effects.lost_state()) enforce_limits();
  if (closing()) return Step::Wait;
  prepared_.statements.resolve(batch, local_.commands.in_progress());
  // After an error the server ignores everything up to Sync.
  if (core_.exchange.replies().skipping()) return send(*core_.connections.active(), batch, plan);
  if (const Step step = answer_locally(batch); step != Step::Next) return step;
  if (const Step step = locate_signalled(batch); step != Step::Next) return step;
  core_.attempt.set_read_key(LoadMeter::read_key(client_, batch));
  Router::TieVerdict verdict = routing_.router.plan(batch, plan);
  const bool has_verdict = verdict.catch_up.waits() || core_.transaction.ties().any();
  if (const Step step = has_verdict ? follow_ties(verdict) : Step::Next; step != Step::Next)
    return step;
  if (auto error = routing_.causal.check_settings(plan);
      error && core_.transaction.status() != 'E' && !core_.exchange.replies().unsynced())
    return core_.exchange.idle() ? reject(std::move(*error)) : await_replies();

  const auto gate = tracking_.listen.applies()
                        ? tracking_.listen.before_send(batch, plan, core_.attempt)
                        : ListenState::Gate::Open;
  if (gate == ListenState::Gate::AwaitReplies) return await_replies();
  if (gate == ListenState::Gate::AwaitListener) return wait(ClientState::AwaitListener);
  if (core_.state.leaves_out() && core_.exchange.idle() && !core_.transaction.idle() &&
      goes_on_behind_end(statements_of(batch)))
    return refuse(make_error(
        sqlstate::kFeatureNotSupported,
        "cannot restore the settings that the session had before this transaction",
        "The server rejects those settings. Send COMMIT or ROLLBACK as a separate request, without AND CHAIN."));
  return tracking_.sync.resets_startup_midway(batch) ? use_startup_packet(batch) : Step::Next;
}

ClientSession::Step ClientSession::answer_locally(const Batch& batch) {
  std::string& out = client_.services.runtime.message_room();
  out.clear();
  if (local_.commands.handles(batch)) return run_own_commands(batch, out);
  if (!core_.exchange.at_sync_point()) return Step::Next;
  if (local_.statements.execute(batch, out) == LocalReply::Done)
    return finish_local_statement(batch, out);
  if (!local_.transaction.may_handle(batch)) return Step::Next;
  const LocalReply reply = local_.transaction.execute(batch, out);
  return reply == LocalReply::NeedsServer ? Step::Next : send_local_reply(batch, reply, out);
}

ClientSession::Step ClientSession::run_own_commands(const Batch& batch, std::string& out) {
  if (!core_.exchange.idle()) return await_replies();
  // Before its Sync, a server does not report whether it has a snapshot. So that server answers.
  if (!core_.exchange.at_sync_point() && batch.any_executed(parser::waits_for_lsn))
    return Step::Next;
  if (local_.commands.awaits_sample(batch) && !core_.has_waited(kSamplePatience))
    return await_replay();
  if (auto error = local_.commands.refusal(batch)) return reject(std::move(*error));
  // The server needs the Sync to commit the earlier part of the batch.
  if (!core_.exchange.at_sync_point() && batch.extended() && batch.complete())
    core_.reader.split_sync();
  const LocalReply reply = local_.commands.execute(batch, out);
  core_.timers.schedule(); // PGPOOL SET may have changed a limit
  if (batch.more_follows || reply == LocalReply::Partial) scheduler_.yield();
  return send_local_reply(batch, reply, out);
}

ClientSession::Step ClientSession::finish_local_statement(const Batch& batch, std::string& out) {
  core_.timers.schedule(); // a SET may have changed a limit
  const Step step = send_local_reply(batch, LocalReply::Done, out);
  while (auto close = closing() ? nullptr : local_.statements.next_close()) start(std::move(close));
  return step;
}

ClientSession::Step ClientSession::send_local_reply(const Batch& batch, LocalReply reply,
                                                    std::string& out) {
  if (reply != LocalReply::Partial && batch.ends_exchange())
    wire::encode_ready_for_query(out, core_.transaction.status());
  if (reply == LocalReply::Failed && !batch.ends_exchange()) core_.reader.skip_to_sync();
  core_.output.write_soon(as_bytes(out));
  if (reply != LocalReply::Partial) finish(Outcome::Local);
  enforce_limits();
  release();
  return Step::Restart;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::admit(const Batch& batch,
                                                                       const RoutePlan& plan) {
  if (const Step step = routing_.limits.has_limits() ? apply_limits(batch) : Step::Next;
      step != Step::Next)
    return step;
  if (!core_.exchange.at_sync_point()) return admit_pipelined(batch, plan);
  const Router::Choice choice = core_.attempt.node() >= 0 ? Router::Choice{{core_.attempt.node()}}
                                                          : routing_.router.choose_node();
  const int node = choice.node;
  if (const Step step = choice.avoids_lag ? admit_lagging(choice, plan) : Step::Next;
      step != Step::Next)
    return step;
  if (!is_admitted(client_, core_.transaction, node)) return await_admission(plan);
  routing_.on_admitted(choice);
  return Step::Next;
}

// A batch behind an unfinished exchange can only go to the same connection (rule 7).
ClientSession::Step ClientSession::admit_pipelined(const Batch& batch, const RoutePlan& plan) {
  Backend& backend = *core_.connections.active();
  bool displaced = core_.attempt.is_read();
  if (core_.exchange.idle()) {
    displaced = routing_.router.choose_node().node != backend.node();
    if (!client_.is_writable(backend) &&
        (displaced || !prepared_.setup.has_statements(backend, batch, plan)))
      return add_sync(); // the standby has only read
  } else {
    // On a standby or during a switchover, the batch may need another node.
    const bool stays =
        client_.is_primary(backend) && !client_.nodes().held && !core_.transaction.on_standby();
    if (!stays || !core_.exchange.allows_pipelining() ||
        !setup_.connection.can_pipeline(backend, batch, plan))
      return await_replies();
  }
  core_.attempt.use(backend.node());
  if (displaced) core_.attempt.override_reason(lb::Reason::FollowsExchange);
  return Step::Next;
}

ClientSession::Step ClientSession::acquire() {
  if (reads_.active() && reads_.share()) return await_shared_read();
  const int node = core_.attempt.node();
  Backend* backend = core_.connections.at(node);
  if (backend == nullptr) return request_connection(node);
  if (core_.connections.is_busy(*backend)) return Step::Wait;
  if (!core_.transaction.idle() || !client_.shares_connections() || !core_.exchange.at_sync_point())
    return Step::Next;
  // No transaction starts on a connection above a lowered limit, unless it is pinned.
  BackendCache& pool = client_.services.backends;
  pool.notice_limits();
  if (!pool.leases().is_evicted(*backend)) return Step::Next;
  if (tracking_.effects.awaits_catalog() && !core_.has_waited(kLookupPatience))
    return wait(ClientState::AwaitCatalog);
  release();
  return core_.connections.at(node) == backend && !core_.connections.is_busy(*backend) && !blocked()
             ? Step::Next
             : Step::Restart;
}

ClientSession::Step ClientSession::request_connection(int node) {
  if (client_.is_rerouted() && follow_route()) return Step::Restart;
  const bool shares = client_.shares_connections();
  const PoolStatement statement =
      recovery_.commit.pending() ? PoolStatement{} : routing_.pool_statement();
  BackendCache::Acquired got = core_.connections.request(node, core_.wait_deadline(),
                                                         shares ? tracking_.sync.image() : nullptr,
                                                         core_.attempt, statement, *this);
  if (got.queued && core_.attempt.is_balanced() && shares)
    client_.services.cluster.on_read_queued();
  if (got.backend != nullptr) {
    hold(std::move(got.backend));
    return core_.connections.at(node) != nullptr ? Step::Next : Step::Restart;
  }
  if (got.full) { // a read tries another node instead of waiting
    core_.connections.request_failed();
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
    core_.attempt.exclude(node);
    return Step::Restart;
  }
  if (got.failure) on_backend_failed(node, *got.failure);
  if (core_.connections.acquiring()) set_phase(ClientState::AwaitBackend);
  if (core_.connections.acquiring() && reads_.active()) reads_.on_queued();
  if (got.queued && core_.attempt.is_lag_fallback()) watch_standbys();
  if (core_.connections.acquiring() && core_.connections.empty() && signal_ != nullptr &&
      signal_->stage() == ClientSignal::Stage::Unchecked)
    signal_->check_outside_pool(core_.state);
  if (core_.connections.empty() &&
      client_.services.control.state().shutdown == shmem::PoolerAction::WaitForServers)
    kill("server shutting down");
  return Step::Wait;
}

void ClientSession::hold(std::unique_ptr<Backend> backend) {
  client_.traffic.holds(client_.now(), core_.connections.empty());
  // A reload has come while it waited.
  if (client_.is_rerouted() && core_.connections.empty() &&
      backend->servers() == client_.login->servers) {
    client_.servers = backend->servers();
    core_.parsing.refresh();
  }
  Backend& held = core_.connections.add(std::move(backend));
  held.tainted |= held.home->route->use_once;
  held.set_user(this);
  held.resume_reading();
  held.poke(); // earlier messages must not pass for replies to the next batch
}

// Whether this connection may take the batch now.
[[gnu::always_inline]] inline ClientSession::Step ClientSession::check(Backend& backend) {
  if (core_.exchange.at_sync_point() && routing_.replay_check.is_needed(backend, core_.transaction))
    return check_replay(backend);
  const Step step = signal_ != nullptr ? deliver_signal(backend) : Step::Next;
  if (step != Step::Next || reads_.active() || !tracking_.listen.active()) return step;
  return tracking_.listen.claim(backend) ? Step::Next : wait(ClientState::AwaitListener);
}

[[gnu::always_inline]] inline ClientSession::Step
ClientSession::set_up(Backend& backend, Batch& batch, const RoutePlan& plan) {
  SetupQueryPtr query;
  if (reads_.active()) {
    query = reads_.set_up(backend, batch);
    if (!reads_.active()) return Step::Restart;
  } else if (core_.attempt.aside() && client_.is_writable(backend)) {
    core_.attempt.exclude(backend.node()); // it was promoted
  } else if (core_.exchange.at_sync_point()) {
    query = setup_.connection.next_query(backend, batch, plan);
  }
  if (query != nullptr) return start(std::move(query));
  return core_.attempt.node() == backend.node() ? Step::Next : Step::Restart;
}

ClientSession::Step ClientSession::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  if (reads_.active() && reads_.share(&backend)) return await_shared_read();
  core_.connections.activate(backend);
  backend.sent_at = client_.now();
  backend.hold.set_idle(false);
  set_phase(ClientState::InExchange);
  if (core_.exchange.at_sync_point())
    client_.traffic.asks(client_.now(), !core_.transaction.idle(), core_.attempt.resent());
  routing_.on_sent(backend, client_.now());
  reads_.before_send(backend);
  if (reads_.active()) {
    reads_.send(backend, relay_.sender.retention(backend, batch));
  } else {
    routing_.balancer.on_sent(core_.attempt.is_read() && core_.exchange.idle());
    if (!core_.transaction.idle()) backend.running = digest_of(main_facts(batch)).fingerprint;
    if (core_.attempt.resent()) recovery_.failures.on_resent(backend);
    if (signal_ != nullptr && signal_->stage() == ClientSignal::Stage::Delivered)
      relay_.replies.confirm_signal(signal_->request().login_id);
    relay_.sender.send(backend, batch, plan);
  }
  if (!core_.exchange.retains()) next_batch();
  return Step::Restart;
}

std::size_t ClientSession::on_backend_bytes(Backend& backend, Bytes bytes) {
  if (closing()) return bytes.size();
  if (&backend == core_.connections.active()) {
    if (tracking_.sync.in_prelude()) return relay_prelude(backend, bytes);
    if (reads_.take_reply(backend, bytes)) {
      relay_.replies.on_bypassed();
      finish_read(Outcome::Relayed);
      return bytes.size();
    }
    routing_.balancer.on_reply(backend.node());
  }
  const bool was_withholding = prepared_.types.is_withholding();
  const std::size_t taken = relay(backend, bytes);
  stream_.uncork();
  if (closing()) return bytes.size();
  if (core_.output.full() && backend.user() == this) backend.pause_reading();
  if (core_.exchange.replies().unsynced()) core_.timers.on_activity(client_.now());
  if (core_.exchange.idle())
    statistics_.meter.on_answered(); // the client may have sent Flush, and no Sync
  if (core_.exchange.idle() || half_close_.active() || was_withholding) resume();
  if (taken == bytes.size()) {
    release();
  } else if (core_.exchange.idle()) {
    scheduler_.defer([this] { release(); }); // when the connection has stored the remainder
  }
  return taken;
}

std::size_t ClientSession::relay_prelude(Backend& backend, Bytes bytes) {
  const auto [outcome, taken] = tracking_.sync.read_prelude(backend, bytes);
  switch (outcome) {
  case PreludeAnswers::Outcome::Pending: return taken;
  case PreludeAnswers::Outcome::Invalid:
    on_backend_lost(backend,
                    make_error(sqlstate::kProtocolViolation,
                               fmt::format("node {} sent an unexpected message", backend.node())));
    return bytes.size();
  case PreludeAnswers::Outcome::Refused:
    core_.cancel.set_postponed(tracking_.sync.prelude_cancelled());
    close(backend);
    core_.transaction.detach();
    core_.attempt.choose_again();
    finish(Outcome::Retry);
    return bytes.size();
  case PreludeAnswers::Outcome::Done: break;
  }
  relay_.replies.on_prelude_done();
  const bool pipelined = core_.reader.unread().size() > core_.reader.batch().length;
  if (core_.exchange.retention() == Retention::ForPrelude ||
      (pipelined && core_.exchange.retention() == Retention::UnlessPipelined)) {
    next_batch();
    resume();
  }
  return taken < bytes.size() ? taken + on_backend_bytes(backend, bytes.subspan(taken)) : taken;
}

std::size_t ClientSession::relay(Backend& backend, Bytes bytes) {
  using Event = ReplyRelay::Event;
  for (std::size_t taken = 0; taken < bytes.size() && !closing();) {
    const Bytes rest = bytes.subspan(taken);
    const auto [event, count] = &backend == core_.connections.active()
                                    ? relay_.replies.feed(backend, rest)
                                    : relay_.replies.feed_idle(backend, rest);
    client_.traffic.count(shmem::Traffic::Sent, count);
    taken += count;
    switch (event) {
    case Event::NeedMore: return taken;
    case Event::Ready: on_ready(backend); break;
    case Event::RestoreStartup:
      start(tracking_.sync.restore_startup(backend, [this, &backend] {
        core_.output.ready(backend.status);
        on_ready(backend);
      }));
      return taken;
    case Event::Lost: on_backend_lost(backend, relay_.replies.take_error()); return bytes.size();
    case Event::Disconnect: fail(relay_.replies.take_error()); break;
    }
  }
  return bytes.size();
}

void ClientSession::on_ready(Backend& backend) {
  backend.running = 0;
  backend.hold.set_idle(backend.status != 'I' && core_.exchange.idle());
  if (core_.exchange.discarding()) {
    recovery_.failures.prepare_retry(backend.node(), core_.exchange.rerun());
    return finish(Outcome::Retry);
  }
  if (core_.attempt.aside()) return finish_aside(core_.exchange.failed());
  if (relay_.replies.on_ready(backend) && !core_.state.is_pristine()) core_.timers.schedule();
  local_.statements.on_ready(backend, core_.exchange.failed());
  finish(Outcome::Relayed);
}

// The only end of an exchange. The transaction already has its new status.
void ClientSession::finish(Outcome outcome) {
  const bool batch_ends = outcome == Outcome::Local || core_.exchange.retains();
  const bool synced = outcome != Outcome::Local || core_.reader.batch().ends_exchange();
  if (core_.exchange.idle() || outcome != Outcome::Relayed) routing_.on_answered();
  reads_.on_finished(is_one_of(outcome, Outcome::Relayed, Outcome::Local));
  outcome == Outcome::Relayed && !core_.exchange.failed() ? routing_.load.on_answered()
                                                          : routing_.load.stop();
  if (outcome == Outcome::Retry) {
    statistics_.meter.on_retry();
    core_.attempt.resend(core_.exchange.rerun() == Rerun::Reprepare);
    core_.names.drop_pending();
    core_.names.rollback();
    prepared_.setup.next_batch();
  } else {
    statistics_.meter.on_answered();
    routing_.limits.on_answered();
    core_.timers.on_ready(client_.now());
    if (core_.exchange.at_sync_point())
      client_.traffic.answered(client_.now(), core_.transaction.idle());
    if (batch_ends) next_batch();
  }
  if (outcome != Outcome::Local) core_.exchange.finish();
  prepared_.types.on_finished();
  if (outcome == Outcome::Lost) {
    core_.reader.restart();
    core_.attempt = {};
    reads_.next_batch();
    signal_.reset();
    core_.parameters.invalidate();
    tracking_.effects.on_exchange_lost();
    tracking_.writes.on_transaction_end();
  }
  if (core_.exchange.at_sync_point()) {
    core_.output.drop_held();
    set_phase(ClientState::Idle);
    if (synced && (core_.transaction.idle() || outcome == Outcome::Lost)) {
      prepared_.statements.on_transaction_end();
      local_.commands.on_transaction_end();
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
  core_.reader.consume(!core_.exchange.at_sync_point());
  core_.exchange.retain(Retention::None);
  core_.names.commit();
  core_.attempt = {};
  signal_.reset();
  recovery_.failures.forget_termination();
  reads_.next_batch();
  setup_.connection.next_batch();
}

bool ClientSession::between_transactions() const {
  return phase_ == ClientState::Idle && core_.transaction.idle() &&
         core_.exchange.at_sync_point() && !core_.output.mid_message();
}

// Returns the connections to the pool if the session is between transactions and not pinned.
void ClientSession::release() {
  const bool shares = client_.shares_connections();
  if (tracking_.effects.awaits_catalog() && !closing() &&
      (shares || client_.servers->knows_roles()))
    client_.services.waiters.wait(*this);
  // A transaction that has moved may have kept its standby until now.
  if (core_.connections.all().size() > 1 && core_.exchange.at_sync_point() &&
      phase_ == ClientState::Idle) {
    if (auto rollback = setup_.connection.roll_back_abandoned()) start(std::move(rollback));
  }
  if (!between_transactions() || core_.connections.empty() || core_.connections.acquiring() ||
      core_.cancel.in_progress() || core_.reader.mid_message())
    return;
  if (tracking_.listen.active() && !tracking_.listen.allows_release()) return;
  if (auto query = tracking_.listen.active() ? tracking_.listen.unlisten() : nullptr)
    start(std::move(query));
  const Backend* primary = core_.connections.primary();
  if (primary != nullptr && core_.connections.is_busy(*primary)) return;
  tracking_.writes.verify();
  // A lookup that has begun is finished, or clients that leave after one read would never get one.
  if (auto query = half_close_.active() && !setup_.probe.looks_up()
                       ? nullptr
                       : setup_.probe.before_release(*this)) {
    start(std::move(query));
    return;
  }
  if (shares) release_unpinned(tracking_.effects.pin(core_.names.has_unrepeatable()));
  reads_.judge_session();
}

[[gnu::always_inline]] inline void ClientSession::release_unpinned(Pin pin) {
  if (core_.connections.release_unpinned(pin, core_.state.version(), tracking_.sync.image()))
    statistics_.recorder.on_pinned(pin);
  if (!core_.connections.empty()) return;
  statistics_.recorder.on_released();
  if (client_.is_rerouted()) follow_route();
  client_.services.host.on_idle();
  if (move_to_ >= 0) client_.services.host.migrate_soon(slot_);
}

// Runs the loop after the current event, if there is anything for it to do.
void ClientSession::resume() {
  if (core_.reader.has_input() || !stream_.reading() || tracking_.listen.active())
    scheduler_.run_soon();
}

void ClientSession::set_phase(ClientState phase) {
  using enum ClientState;
  const ClientState old = std::exchange(phase_, phase);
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
