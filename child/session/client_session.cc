#include "child/session/client_session.h"

#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/pool/leases.h"
#include "child/session/routing/admission.h"
#include "child/session/statistics/message_log.h"
#include "child/state/overruled_state.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kLookupPatience{1};
constexpr std::chrono::seconds kSamplePatience{5};

} // namespace

// A client without a connection is read last, because this turn's replies free connections.
void ClientSession::on_readable() {
  if (!connections_.empty() || !client_.shares_connections() || client_.loop().events_are_done())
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
  timers_.on_activity(client_.now());
  client_.traffic.count(shmem::Traffic::Received, got.count);
  if (exchange_.retention() == Retention::UnlessPipelined && !exchange_.discarding() &&
      !sync_.in_prelude()) {
    relay_.begin_reply();
    stream_.uncork();
    next_batch();
  }
  reader_.append(buffer.first(got.count));
  run();
}

void ClientSession::run() {
  constexpr std::size_t kInputHighMark = 2 * Batch::kLimit;
  if (!scheduler_.enter()) return;
  while (reader_.has_input() && !blocked() && (read() != Step::Wait || scheduler_.take_repeat())) {
  }
  scheduler_.leave();
  reader_.keep();

  if (cancel_.take_postponed()) cancel_batch();
  if (listen_.active()) enforce_limits();
  if (listen_.active() && between_transactions()) listen_.deliver();
  if (listen_.active() && listen_.take_release()) release();
  if (closing()) return;
  if (half_close_.active()) return on_end_of_input(Stream::Outcome::Closed);
  const bool full =
      server_is_full() ||
      reader_.unread().size() > (login_ != nullptr ? login_->input_limit() : kInputHighMark);
  if (full == stream_.reading()) full ? stream_.pause_reading() : stream_.resume_reading();
}

bool ClientSession::blocked() const {
  if (phase_ > ClientState::InExchange || exchange_.retains() || listen_.owes_ready() ||
      server_is_full())
    return true;
  if (types_.is_withholding()) return true;
  // While a server replies, a client that does not read slows down that server instead.
  return exchange_.idle() && (output_.full() || cancel_.in_progress() || scheduler_.yielded());
}

bool ClientSession::server_is_full() const {
  return connections_.active() != nullptr && connections_.active()->pending() > kOutputHighMark;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::read() {
  using Event = BatchReader::Event;
  if (client_.login == nullptr) return read_raw();
  switch (const Event event = reader_.next()) {
  case Event::NeedMore: return reader_.has_open_batch() ? await_sync() : Step::Wait;
  case Event::NewBatch:
    if (client_.may_log_traffic()) log_client_messages(client_, reader_.batch().bytes);
    cancel_.on_new_batch();
    meter_.on_new_batch();
    statements_.parse(reader_.batch());
    [[fallthrough]];
  case Event::SameBatch: return serve(reader_.batch());
  case Event::CopyEnd:
  case Event::CopyData:
    if (client_.may_log_traffic()) log_client_messages(client_, reader_.chunk());
    if (event == Event::CopyEnd) exchange_.sent_copy_end();
    if (exchange_.idle()) { // left over from a failed COPY; a server would ignore it too
      reader_.restart();
      break;
    }
    [[fallthrough]];
  case Event::Passthrough:
    if (Backend* backend = connections_.active())
      sender_.pass_through(*backend, reader_.chunk(), !reader_.mid_message());
    break;
  case Event::Skipped:
  case Event::SkippedSync:
    if (const auto error = reader_.take_error()) output_.error(*error);
    if (event == Event::SkippedSync) output_.ready(transaction_.status());
    break;
  case Event::Terminate: end("the client ended the session"); break;
  case Event::Violation: fail(*reader_.take_error()); break;
  }
  return Step::Restart;
}

ClientSession::Step ClientSession::read_raw() {
  const bool console = console_ != nullptr;
  const std::size_t taken =
      console ? console_->take(reader_.unread()) : login_->take(reader_.unread());
  if (taken == 0) return Step::Wait;
  reader_.advance(taken);
  if (console) enforce_limits();
  if (console && reader_.has_input()) scheduler_.yield();
  return Step::Restart;
}

// One pass for one batch. After a wait the batch starts again from the top, so each step must be
// repeatable. The replies arrive in on_backend_bytes(), which relays, finishes and releases.
ClientSession::Step ClientSession::serve(Batch& batch) {
  RoutePlan plan;
  timers_.on_query(client_.now());
  if (client_.check_deferred && awaits_login_check(batch)) return Step::Wait;
  if (exchange_.idle()) {
    causal_.on_answered(balancer_.kept_node()); // an exchange without a Sync is not finished yet
    if (causal_.mode() == config::CausalMode::Strict) attempt_.note_arrival();
  }
  Step step = answer_or_route(batch, plan);
  if (step == Step::Next) step = admit(batch, plan);
  if (step == Step::Next && plain_.active() && shared_.join()) step = await_shared_read();
  if (step == Step::Next) step = acquire();
  if (step != Step::Next) return step;
  Backend& backend = *connections_.at(attempt_.node());
  if (exchange_.at_sync_point() && replay_check_.is_needed(backend, transaction_))
    return check_replay(backend);
  if (signal_ != nullptr) step = deliver_signal(backend);
  if (step != Step::Next) return step;
  if (!plain_.active() && listen_.active() && !listen_.claim(backend))
    return wait(ClientState::AwaitListener);
  step = set_up(backend, batch, plan);
  if (step != Step::Next) return step;
  return plain_.active() && shared_.open_channel(backend) ? await_shared_read()
                                                          : send(backend, batch, plan);
}

// Code that the session ran counts as lost state unless it is examined before its connection
// closes.
ClientSession::Step ClientSession::examine_moved_primary() {
  const auto is_due = [this](Backend& one) {
    return one.has_moved() && one.alive() && client_.is_writable(one) && !is_in_use(one);
  };
  if (connections_.find(is_due) == nullptr) return Step::Next;
  effects_.verify();
  if (effects_.awaits_catalog() && !has_waited(kLookupPatience))
    return wait(ClientState::AwaitCatalog);
  release();
  return blocked() ? Step::Wait : Step::Next;
}

ClientSession::Step ClientSession::route(Batch& batch, RoutePlan& plan) {
  if (const Step step = examine_moved_primary(); step != Step::Next) return step;
  close_outdated(false);
  effects_.verify();
  writes_.verify();
  if (effects_.lost_state()) enforce_limits();
  if (closing()) return Step::Wait;
  statements_.resolve(batch, commands_.in_progress());
  // After an error the server ignores everything up to Sync.
  if (exchange_.replies().skipping()) return send(*connections_.active(), batch, plan);
  if (const Step step = answer_locally(batch); step != Step::Next) return step;
  if (const Step step = locate_signalled(batch); step != Step::Next) return step;
  attempt_.set_read_key(LoadMeter::read_key(client_, batch));
  Router::TieVerdict verdict = router_.plan(batch, plan);
  const bool has_verdict = verdict.catch_up.waits() || transaction_.ties().any();
  if (const Step step = has_verdict ? follow_ties(verdict) : Step::Next; step != Step::Next)
    return step;
  if (auto error = causal_.check_settings(plan);
      error && transaction_.status() != 'E' && !exchange_.replies().unsynced())
    return exchange_.idle() ? reject(std::move(*error)) : await_replies();

  const auto gate =
      listen_.applies() ? listen_.before_send(batch, plan, attempt_) : ListenState::Gate::Open;
  if (gate == ListenState::Gate::AwaitReplies) return await_replies();
  if (gate == ListenState::Gate::AwaitListener) return wait(ClientState::AwaitListener);
  if (state_.leaves_out() && exchange_.idle() && !transaction_.idle() &&
      goes_on_behind_end(statements_of(batch)))
    return refuse(make_error(
        sqlstate::kFeatureNotSupported,
        "cannot restore the settings that the session had before this transaction",
        "The server rejects those settings, and the request continues after the end of the transaction, in the same message or with AND CHAIN."));
  return sync_.resets_startup_midway(batch) ? use_startup_packet(batch) : Step::Next;
}

// The end of the transaction may change what the client was told.
bool ClientSession::may_undo_settings() const {
  return state_.has_local() || (!transaction_.idle() && state_.version() != state_.block_version());
}

ClientSession::Step ClientSession::answer_locally(const Batch& batch) {
  std::string& out = client_.services.runtime.message_room();
  out.clear();
  LocalReply reply = LocalReply::NeedsServer;
  if (commands_.handles(batch)) {
    if (!exchange_.idle()) return await_replies();
    if (commands_.awaits_sample(batch) && !has_waited(kSamplePatience)) return await_replay();
    // The server needs the Sync to commit the earlier part of the batch.
    if (!exchange_.at_sync_point() && batch.extended() && batch.complete()) reader_.split_sync();
    reply = commands_.execute(batch, out);
    timers_.schedule(); // PGPOOL SET may have changed a limit
    if (batch.more_follows || reply == LocalReply::Partial) scheduler_.yield();
  } else if (!exchange_.at_sync_point()) {
    return Step::Next;
  } else if (local_statements_.execute(batch, out) == LocalReply::Done) {
    return finish_local_statement(batch, out);
  } else if (local_transaction_.may_handle(batch)) {
    if (may_undo_settings()) parameters_.invalidate();
    reply = local_transaction_.execute(batch, out);
  }
  return reply == LocalReply::NeedsServer ? Step::Next : send_local_reply(batch, reply, out);
}

ClientSession::Step ClientSession::finish_local_statement(const Batch& batch, std::string& out) {
  timers_.schedule(); // a SET may have changed a limit
  const Step step = send_local_reply(batch, LocalReply::Done, out);
  while (auto close = closing() ? nullptr : local_statements_.next_close()) start(std::move(close));
  return step;
}

ClientSession::Step ClientSession::send_local_reply(const Batch& batch, LocalReply reply,
                                                    std::string& out) {
  if (reply != LocalReply::Partial && batch.ends_exchange())
    wire::encode_ready_for_query(out, transaction_.status());
  if (reply == LocalReply::Failed && !batch.ends_exchange()) reader_.skip_to_sync();
  output_.write_soon(as_bytes(out));
  if (reply != LocalReply::Partial) finish(Outcome::Local);
  enforce_limits();
  release();
  return Step::Restart;
}

[[gnu::always_inline]] inline ClientSession::Step ClientSession::admit(const Batch& batch,
                                                                       const RoutePlan& plan) {
  if (!exchange_.at_sync_point()) return admit_pipelined(batch, plan);
  const Router::Choice choice =
      attempt_.node() >= 0 ? Router::Choice{{attempt_.node()}} : router_.choose_node();
  const int node = choice.node;
  if (const Step step = choice.avoids_lag ? admit_lagging(choice, plan) : Step::Next;
      step != Step::Next)
    return step;
  if (!is_admitted(client_, transaction_, node)) return await_admission(plan);
  attempt_.use(node, attempt_.target().aside && node != transaction_.node());
  if (choice.drawn >= 0) balancer_.placer().on_placed(choice.drawn, node);
  load_.start();
  return Step::Next;
}

// A batch behind an unfinished exchange can only go to the same connection (rule 7).
ClientSession::Step ClientSession::admit_pipelined(const Batch& batch, const RoutePlan& plan) {
  Backend& backend = *connections_.active();
  bool displaced = attempt_.is_read();
  if (exchange_.idle()) {
    displaced = router_.choose_node().node != backend.node();
    if (!client_.is_writable(backend) &&
        (displaced || !preparer_.has_statements(backend, batch, plan)))
      return add_sync(); // the standby has only read
  } else if (!client_.is_primary(backend) || client_.nodes().held || transaction_.on_standby() ||
             !exchange_.allows_pipelining() || state_.leaves_out() ||
             preparer_.needs_idle_connection(backend, batch, plan,
                                             exchange_.replies().exchanges() > 0) ||
             effects_.sequences().must_discard(backend, batch, plan) ||
             setup_.must_discard_plans(backend, plan)) {
    return await_replies();
  }
  attempt_.use(backend.node());
  if (displaced) attempt_.override_reason(lb::Reason::FollowsExchange);
  return Step::Next;
}

ClientSession::Step ClientSession::acquire() {
  const int node = attempt_.node();
  Backend* backend = connections_.at(node);
  if (backend == nullptr) return request_connection(node);
  if (connections_.is_busy(*backend)) return Step::Wait;
  if (!transaction_.idle() || !client_.shares_connections() || !exchange_.at_sync_point())
    return Step::Next;
  // No transaction starts on a connection above a lowered limit, unless it is pinned.
  BackendCache& pool = client_.services.backends;
  pool.notice_limits();
  if (!pool.leases().is_evicted(*backend)) return Step::Next;
  if (effects_.awaits_catalog() && !has_waited(kLookupPatience))
    return wait(ClientState::AwaitCatalog);
  release();
  return connections_.at(node) == backend && !connections_.is_busy(*backend) && !blocked()
             ? Step::Next
             : Step::Restart;
}

ClientSession::Step ClientSession::request_connection(int node) {
  if (client_.is_rerouted() && follow_route()) return Step::Restart;
  BackendCache::Acquired got =
      connections_.request(node, wait_deadline(),
                           client_.shares_connections() ? sync_.image() : nullptr, attempt_, *this);
  if (got.queued && attempt_.is_balanced() && client_.shares_connections())
    client_.services.cluster.on_read_queued();
  if (got.backend != nullptr) {
    hold(std::move(got.backend));
    return connections_.at(node) != nullptr ? Step::Next : Step::Restart;
  }
  if (got.full) { // a read tries another node instead of waiting
    connections_.request_failed();
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
    attempt_.exclude(node);
    return Step::Restart;
  }
  if (got.failure) on_backend_failed(node, *got.failure);
  if (connections_.acquiring()) set_phase(ClientState::AwaitBackend);
  if (connections_.acquiring() && plain_.active()) shared_.on_waiting();
  if (connections_.acquiring() && connections_.empty() && signal_ != nullptr &&
      signal_->stage() == ClientSignal::Stage::Unchecked)
    signal_->check_outside_pool(state_);
  if (connections_.empty() &&
      client_.services.control.state().shutdown == shmem::PoolerAction::WaitForServers)
    kill("server shutting down");
  return Step::Wait;
}

void ClientSession::hold(std::unique_ptr<Backend> backend) {
  client_.traffic.holds(client_.now(), connections_.empty());
  // A reload has come while it waited.
  if (client_.is_rerouted() && connections_.empty() &&
      backend->servers() == client_.login->servers) {
    client_.servers = backend->servers();
    parsing_.refresh();
  }
  Backend& held = connections_.add(std::move(backend));
  held.tainted |= held.home->route->use_once;
  held.set_user(this);
  held.resume_reading();
  held.poke(); // earlier messages must not pass for replies to the next batch
}

[[gnu::always_inline]] inline ClientSession::Step
ClientSession::set_up(Backend& backend, Batch& batch, const RoutePlan& plan) {
  SetupQueryPtr query;
  if (plain_.active()) {
    if (!plain_.read().can_run_on(backend)) {
      plain_.allow(false);
      return Step::Restart;
    }
    // The batch is then kept for a retry, in case the server has lost the statement.
    if (plain_.read().form() == PlainRead::Form::Prepared)
      batch.items.front().naming = Naming::Shared;
    query = setup_.next_settings_query(backend, batch);
  } else if (attempt_.aside() && client_.is_writable(backend)) {
    attempt_.exclude(backend.node()); // it was promoted
  } else if (exchange_.at_sync_point()) {
    query = setup_.next_query(backend, batch, plan);
  }
  if (query != nullptr) return start(std::move(query));
  return attempt_.node() == backend.node() ? Step::Next : Step::Restart;
}

ClientSession::Step ClientSession::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  connections_.activate(backend);
  set_phase(ClientState::InExchange);
  if (exchange_.at_sync_point())
    client_.traffic.asks(client_.now(), !transaction_.idle(), attempt_.resent());
  if (attempt_.take_replay_wait())
    client_.traffic.waited_for_replay(monotonic_microseconds(client_.now()) -
                                      attempt_.arrived_at_us());
  if (attempt_.reads_tables()) causal_.on_read_sent(backend);
  cached_.on_sent(backend);
  if (plain_.active()) {
    plain_.send(backend, sender_.retention(backend, batch));
  } else {
    balancer_.on_sent(attempt_.is_read() && exchange_.idle());
    if (attempt_.resent()) recovery_.on_resent(backend);
    if (signal_ != nullptr && signal_->stage() == ClientSignal::Stage::Delivered)
      relay_.confirm_signal(signal_->request().login_id);
    sender_.send(backend, batch, plan);
  }
  if (!exchange_.retains()) next_batch();
  return Step::Restart;
}

std::size_t ClientSession::on_backend_bytes(Backend& backend, Bytes bytes) {
  if (closing()) return bytes.size();
  if (&backend == connections_.active()) {
    if (sync_.in_prelude()) return relay_prelude(backend, bytes);
    if (cancel_.in_progress()) plain_.allow(false);
    const bool is_whole = plain_.take_reply(backend, bytes);
    shared_.on_own_reply(backend, bytes.size(), is_whole);
    if (is_whole) {
      relay_.on_bypassed();
      finish(Outcome::Relayed);
      if (client_.shares_connections()) release_unpinned(Pin::None);
      return bytes.size();
    }
    balancer_.on_reply(backend.node());
  }
  const bool was_withholding = types_.is_withholding();
  const std::size_t taken = relay(backend, bytes);
  stream_.uncork();
  if (closing()) return bytes.size();
  if (output_.full() && backend.user() == this) backend.pause_reading();
  if (exchange_.replies().unsynced()) timers_.on_activity(client_.now());
  if (exchange_.idle()) meter_.on_answered(); // the client may have sent Flush, and no Sync
  if (exchange_.idle() || half_close_.active() || was_withholding) resume();
  if (taken == bytes.size()) {
    release();
  } else if (exchange_.idle()) {
    scheduler_.defer([this] { release(); }); // when the connection has stored the remainder
  }
  return taken;
}

std::size_t ClientSession::relay_prelude(Backend& backend, Bytes bytes) {
  const auto [outcome, taken] = sync_.read_prelude(backend, bytes);
  switch (outcome) {
  case PreludeAnswers::Outcome::Pending: return taken;
  case PreludeAnswers::Outcome::Invalid:
    on_backend_lost(backend,
                    make_error(sqlstate::kProtocolViolation,
                               fmt::format("node {} sent an unexpected message", backend.node())));
    return bytes.size();
  case PreludeAnswers::Outcome::Refused:
    cancel_.set_postponed(sync_.prelude_cancelled());
    close(backend);
    transaction_.detach();
    attempt_.choose_again();
    finish(Outcome::Retry);
    return bytes.size();
  case PreludeAnswers::Outcome::Done: break;
  }
  relay_.on_prelude_done();
  const bool pipelined = reader_.unread().size() > reader_.batch().length;
  if (exchange_.retention() == Retention::ForPrelude ||
      (pipelined && exchange_.retention() == Retention::UnlessPipelined)) {
    next_batch();
    resume();
  }
  return taken < bytes.size() ? taken + on_backend_bytes(backend, bytes.subspan(taken)) : taken;
}

std::size_t ClientSession::relay(Backend& backend, Bytes bytes) {
  using Event = ReplyRelay::Event;
  for (std::size_t taken = 0; taken < bytes.size() && !closing();) {
    const Bytes rest = bytes.subspan(taken);
    const auto [event, count] = &backend == connections_.active() ? relay_.feed(backend, rest)
                                                                  : relay_.feed_idle(backend, rest);
    client_.traffic.count(shmem::Traffic::Sent, count);
    taken += count;
    switch (event) {
    case Event::NeedMore: return taken;
    case Event::Ready: on_ready(backend); break;
    case Event::RestoreStartup:
      start(sync_.restore_startup(backend, [this, &backend] {
        output_.ready(backend.status);
        on_ready(backend);
      }));
      return taken;
    case Event::Lost: on_backend_lost(backend, relay_.take_error()); return bytes.size();
    case Event::Disconnect: fail(relay_.take_error()); break;
    }
  }
  return bytes.size();
}

void ClientSession::on_ready(Backend& backend) {
  if (exchange_.discarding()) {
    recovery_.prepare_retry(backend.node(), exchange_.rerun());
    return finish(Outcome::Retry);
  }
  if (attempt_.aside()) return finish_aside(exchange_.failed());
  if (relay_.on_ready(backend) && !state_.is_pristine()) timers_.schedule();
  local_statements_.on_ready(backend, exchange_.failed());
  finish(Outcome::Relayed);
}

// The only end of an exchange. The transaction already has its new status.
void ClientSession::finish(Outcome outcome) {
  const bool batch_ends = outcome == Outcome::Local || exchange_.retains();
  const bool synced = outcome != Outcome::Local || reader_.batch().ends_exchange();
  if (exchange_.idle() || outcome != Outcome::Relayed) causal_.on_answered(balancer_.kept_node());
  if (is_one_of(outcome, Outcome::Retry, Outcome::Lost)) cached_.abandon();
  cached_.on_finished();
  outcome == Outcome::Relayed && !exchange_.failed() ? load_.on_answered() : load_.stop();
  if (outcome == Outcome::Retry) {
    meter_.on_retry();
    attempt_.resend(exchange_.rerun() == Rerun::Reprepare);
    names_.drop_pending();
    names_.rollback();
    preparer_.next_batch();
  } else {
    meter_.on_answered();
    timers_.on_ready(client_.now());
    if (exchange_.at_sync_point()) client_.traffic.answered(client_.now(), transaction_.idle());
    if (batch_ends) next_batch();
  }
  if (outcome != Outcome::Local) exchange_.finish();
  types_.on_finished();
  if (outcome == Outcome::Lost) {
    reader_.restart();
    attempt_ = {};
    cached_.next_batch();
    signal_.reset();
    parameters_.invalidate();
    effects_.on_exchange_lost();
    writes_.on_transaction_end();
  }
  if (exchange_.at_sync_point()) {
    output_.drop_held();
    set_phase(ClientState::Idle);
    if (synced && (transaction_.idle() || outcome == Outcome::Lost)) {
      statements_.on_transaction_end();
      commands_.on_transaction_end();
    }
  }
  resume();
}

void ClientSession::next_batch() {
  reader_.consume(!exchange_.at_sync_point());
  exchange_.retain(Retention::None);
  names_.commit();
  attempt_ = {};
  signal_.reset();
  cached_.next_batch();
  sync_.next_batch();
  setup_.next_batch();
  preparer_.next_batch();
}

bool ClientSession::between_transactions() const {
  return phase_ == ClientState::Idle && transaction_.idle() && exchange_.at_sync_point() &&
         !output_.mid_message();
}

// Returns the connections to the pool if the session is between transactions and not pinned.
void ClientSession::release() {
  const bool shares = client_.shares_connections();
  if (effects_.awaits_catalog() && !closing() && (shares || client_.servers->knows_roles()))
    client_.services.waiters.wait(*this);
  // A transaction that has moved may have kept its standby until now.
  if (connections_.all().size() > 1 && exchange_.at_sync_point() && phase_ == ClientState::Idle) {
    if (auto rollback = setup_.roll_back_abandoned()) start(std::move(rollback));
  }
  if (!between_transactions() || connections_.empty() || connections_.acquiring() ||
      cancel_.in_progress() || reader_.mid_message())
    return;
  if (listen_.active() && !listen_.allows_release()) return;
  if (auto query = listen_.active() ? listen_.unlisten() : nullptr) start(std::move(query));
  const Backend* primary = connections_.primary();
  if (primary != nullptr && connections_.is_busy(*primary)) return;
  writes_.verify();
  // A lookup that has begun is finished, or clients that leave after one read would never get one.
  if (auto query = half_close_.active() && !probe_.looks_up() ? nullptr : next_probe()) {
    start(std::move(query));
  } else if (shares) {
    release_unpinned(effects_.pin(names_.has_unrepeatable()));
    plain_.allow(connections_.empty() && router_.allows_plain_reads());
  } else {
    plain_.allow(!identity().is_replication() && router_.allows_plain_reads());
  }
}

// An uncertain pin ends when other clients need the connection. While a pin can end without another
// statement, the wait queue calls release() again.
SetupQueryPtr ClientSession::next_probe() {
  constexpr Milliseconds kPoll{50};
  constexpr Milliseconds kContendedPoll{3};
  SetupQueryPtr query = probe_.next_query();
  if (query != nullptr || !effects_.has_timed_pin() || connections_.primary() == nullptr)
    return query;
  const Backend& primary = *connections_.primary();
  Leases& leases = client_.services.backends.leases();
  const bool operator_wants_it = leases.is_evicted(primary) || primary.home->paused;
  if (operator_wants_it ||
      (effects_.sequences().read_is_overdue() && leases.wanted_since(primary) != 0))
    effects_.stop_awaiting_read();
  if (effects_.has_uncertain_pin() &&
      (leases.is_wanted(primary) || effects_.should_return_to_standbys())) {
    effects_.give_way();
    return probe_.next_query();
  }
  client_.services.waiters.wait(*this);
  client_.services.waiters.wake_within(leases.is_contended(primary) ? kContendedPoll : kPoll);
  return nullptr;
}

[[gnu::always_inline]] inline void ClientSession::release_unpinned(Pin pin) {
  if (connections_.release_unpinned(pin, state_.version(), sync_.image())) recorder_.on_pinned(pin);
  if (!connections_.empty()) return;
  recorder_.on_released();
  if (client_.is_rerouted()) follow_route();
  client_.services.host.on_idle();
  if (move_to_ >= 0) client_.services.host.migrate_soon(slot_);
}

// Runs the loop after the current event, if there is anything for it to do.
void ClientSession::resume() {
  if (reader_.has_input() || !stream_.reading() || listen_.active()) scheduler_.run_soon();
}

void ClientSession::set_phase(ClientState phase) {
  using enum ClientState;
  const ClientState old = std::exchange(phase_, phase);
  if (old == phase) return;
  if (old == AwaitBackend) shared_.stop_waiting();
  if (old == AwaitFill) cached_.stop_waiting();
  // These change with every transaction. The worker's tick publishes them within a second.
  const auto is_brief = [](ClientState one) { return is_one_of(one, Idle, InExchange, Sharing); };
  if (client_.shares_connections() && is_brief(old) && is_brief(phase)) return;
  WEIR_CHECK(old != Closing);
  waits() ? client_.traffic.waits(client_.now()) : client_.traffic.waits_no_more(client_.now());
  old == Startup || closing() ? publish() : publish_phase();
}

} // namespace weir::child
