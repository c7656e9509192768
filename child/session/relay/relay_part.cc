#include "child/session/relay/relay_part.h"

#include "child/protocol/statement_identity.h"
#include "child/session/routing/standby_plan.h"
#include "child/session/statistics/message_log.h"
#include "common/base/invariant.h"

namespace weir::child {

bool RelayPart::on_input() {
  if (core_.exchange.retention() != Retention::UnlessPipelined || core_.exchange.discarding() ||
      in_prelude())
    return false;
  replies.begin_reply();
  return true;
}

bool RelayPart::blocks_input() const {
  if (core_.phase > ClientState::InExchange || core_.exchange.retains() ||
      tracking_.listen.owes_ready() || core_.server_is_full())
    return true;
  if (is_withholding()) return true;
  // While a server replies, a client that does not read slows down that server instead.
  return core_.exchange.idle() && (core_.output.full() || core_.cancel.in_progress());
}

Step RelayPart::read() {
  using Event = BatchReader::Event;
  switch (const Event event = core_.reader.next()) {
  case Event::NeedMore: return core_.reader.has_open_batch() ? await_sync() : Step::Wait;
  case Event::NewBatch:
    if (client_.may_log_traffic()) log_client_messages(client_, core_.reader.batch().bytes);
    core_.cancel.on_new_batch();
    meter_.on_new_batch();
    prepared_.statements.parse(core_.reader.batch());
    [[fallthrough]];
  case Event::SameBatch: return Step::Next;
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
      sender.pass_through(*backend, core_.reader.chunk(), !core_.reader.mid_message());
    break;
  case Event::Skipped: break;
  case Event::SkippedSync: core_.output.ready(core_.transaction.status()); break;
  case Event::Terminate: return Step::Terminate;
  case Event::Violation: return Step::disconnect(*core_.reader.take_error());
  }
  return Step::Restart;
}

// A server runs messages as they come and reports an error at once. So the client may be waiting
// for that, and a batch without Sync or Flush is sent after a pause.
Step RelayPart::await_sync() {
  constexpr Milliseconds kPause{50};
  if (client_.now() - core_.timers.active_at() >= kPause) {
    core_.reader.cut_batch();
    return Step::Restart;
  }
  client_.services.waiters.wake_within(kPause);
  return Step::park(core_.phase);
}

bool RelayPart::owes_replies() const {
  if (core_.exchange.replies().copy_in() || core_.reader.mid_message())
    return false; // the rest will not come
  return core_.exchange.client_waits() || tracking_.listen.owes_ready() ||
         core_.reader.has_batch() || core_.phase > ClientState::InExchange;
}

bool RelayPart::activate(Backend& backend, const BackendUser& user) {
  // All replies of an exchange come from one connection, and to this session.
  if (!WEIR_INVARIANT(backend.user() == &user) ||
      !WEIR_INVARIANT(core_.exchange.idle() || core_.connections.active() == &backend))
    return false;
  core_.connections.activate(backend);
  backend.sent_at = client_.now();
  // An anchor is not idle while its transaction reads elsewhere.
  for (const auto& held : core_.connections.all()) {
    if (held.get() == &backend || held->status != 'I') held->hold.set_holder(Pin::None);
  }
  return true;
}

void RelayPart::before_send(const Backend& backend, const Batch& batch, const RoutePlan& plan) {
  recovery_.restart.on_send(backend, batch, plan);
  core_.transaction.set_unused(!core_.transaction.idle() && batch.ends_with_new_transaction());
  if (client_.standby_only) note_progress(core_.transaction, batch);
}

void RelayPart::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  if (plan.path == RoutePlan::Path::LoneRead) return sender.send(backend, batch, plan);
  routing_.balancer.on_sent(core_.attempt.is_read() && core_.exchange.idle());
  if (!core_.transaction.idle()) backend.running = digest_of(main_facts(batch)).fingerprint;
  if (core_.attempt.resent()) recovery_.failures.on_resent(backend);
  if (setup_.signal != nullptr && setup_.signal->stage() == ClientSignal::Stage::Delivered)
    replies.confirm_signal(setup_.signal->request().login_id);
  routing_.split.on_sent(backend, batch, plan);
  sender.send(backend, batch, plan);
}

PreludeAnswers::Step RelayPart::read_prelude(Backend& backend, Bytes bytes) {
  const PreludeAnswers::Step step = tracking_.sync.read_prelude(backend, bytes);
  if (step.outcome != PreludeAnswers::Outcome::Refused) return step;
  const bool was_canceled = tracking_.sync.prelude_cancelled();
  core_.cancel.set_postponed(was_canceled);
  const bool found_ddl = backend.tainted() == CloseCause::OutsideDdl;
  const CloseCause cause = found_ddl ? CloseCause::OutsideDdl : CloseCause::SetupFailed;
  pooling_.close(backend, was_canceled ? CloseCause::Canceled : cause);
  if (!was_canceled)
    client_.services.runtime.count_retry(found_ddl ? RetryCause::OutsideDdl
                                                   : RetryCause::SetupFailed);
  core_.transaction.detach();
  core_.attempt.choose_again();
  return step;
}

bool RelayPart::on_prelude_done() {
  replies.on_prelude_done();
  const bool pipelined = core_.reader.unread().size() > core_.reader.batch().length;
  return core_.exchange.retention() == Retention::ForPrelude ||
         (pipelined && core_.exchange.retention() == Retention::UnlessPipelined);
}

Outcome RelayPart::on_ready(Backend& backend) {
  backend.running = 0;
  for (const auto& held : core_.connections.all()) {
    if (held->status != 'I' && core_.exchange.idle()) held->hold.set_holder(Pin::Transaction);
  }
  if (core_.exchange.rerun() == Rerun::AfterWait) {
    client_.services.runtime.count_retry(RetryCause::StaleRead);
    if (client_.config().log_per_node_statement)
      client_.write_log(log::Level::Log,
                        "discarded the reply of backend pid {} on node {}, which may lack a commit",
                        backend.pid, backend.node());
    core_.transaction.ties().drop_unconfirmed();
    // The stale read has aborted the standby's copy of the transaction.
    if (core_.transaction.on_standby() && backend.status != 'T') core_.transaction.detach();
    core_.attempt.choose_again();
    return Outcome::Retry;
  }
  if (core_.exchange.discarding()) {
    recovery_.failures.retry_after_error(backend.node());
    return Outcome::Retry;
  }
  if (core_.attempt.aside()) return Outcome::Relayed;
  if (replies.on_ready(backend) && !core_.state.is_pristine()) core_.timers.schedule();
  return Outcome::Relayed;
}

void RelayPart::on_fed(Backend& backend, const BackendUser& user) {
  if (core_.output.full() && backend.user() == &user) backend.pause_reading();
  if (core_.exchange.replies().unsynced()) core_.timers.on_activity(client_.now());
  if (core_.exchange.idle()) meter_.on_answered(); // the client may have sent Flush, and no Sync
}

} // namespace weir::child
