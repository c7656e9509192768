#include "child/session/setup/setup_part.h"

#include <fmt/ranges.h>

#include "common/base/sqlstate.h"
#include "parser/settings/bound_sets.h"

namespace weir::child {
namespace {

// A parameter that is still NULL was not set.
std::optional<parser::Statement> as_set_local(const std::vector<std::string>& names,
                                              const InternalResult& result) {
  if (result.error || result.rows.size() != 1 || result.rows[0].size() != names.size())
    return std::nullopt;
  parser::Statement select;
  select.kind = parser::StatementKind::Select;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (result.rows[0][i])
      select.bound_sets.push_back({{0, names[i]}, {0, result.rows[0][i]}, {0, "true"}});
  }
  return parser::bind_set_config(select, {});
}

} // namespace

Step SetupPart::capture_locals() {
  // CodeEffects::locals() has only names that need no quoting.
  const std::string sql = fmt::format(
      "SELECT pg_catalog.current_setting('{}', true)",
      fmt::join(core_.transaction.unread_locals(), "', true), pg_catalog.current_setting('"));
  const auto record = [this](InternalResult& result) {
    const auto statement = as_set_local(core_.transaction.unread_locals(), result);
    core_.transaction.forget_locals();
    if (statement) {
      core_.state.on_completed(*statement, "SELECT 1", core_.parameters.value("client_encoding"));
      return SetupOutcome::Continue;
    }
    result.error =
        make_fatal(sqlstate::kFeatureNotSupported,
                   "cannot read the parameters that the transaction has set on its standby",
                   result.error ? result.error->one_line() : "The values are too large.",
                   "Add the function that sets them to write_function_list.");
    return SetupOutcome::Disconnect;
  };
  return Step::run(setup_check(*core_.connections.at(core_.transaction.node()), {sql}, record));
}

Step SetupPart::locate_signalled(const Batch& batch) {
  if (signal == nullptr) {
    const auto request = find_signal_request(batch);
    if (!request) return Step::Next;
    if (!core_.exchange.idle()) return core_.await_replies();
    if (core_.transaction.status() == 'E') return Step::Next;
    if (!core_.exchange.at_sync_point()) {
      // The permission check ends with a Sync, which must not commit anything or close a portal.
      const bool binds = batch.any([](const BatchItem& item) { return item.what == Sent::Bind; });
      if (core_.exchange.completed_any() || (batch.extended() && !binds)) return Step::Next;
      return core_.add_sync();
    }
    signal = std::make_unique<ClientSignal>(client_, *request);
  }
  return signal->waits() ? Step::park(ClientState::AwaitSignal) : Step::Next;
}

Step SetupPart::check(Backend& backend, bool is_plain) {
  // Only a standby's reply can be discarded.
  if (core_.attempt.is_early() && client_.is_home(backend)) core_.attempt.set_early_read({});
  if (core_.exchange.at_sync_point() &&
      routing_.replay_check.is_needed(backend, core_.transaction)) {
    routing_.load.stop();
    return routing_.replay_check.next(backend);
  }
  Step step = signal != nullptr ? deliver_signal(backend) : Step::Next;
  if (step != Step::Next || is_plain || !tracking_.listen.active()) return step;
  return tracking_.listen.claim(backend) ? Step::Next : Step::park(ClientState::AwaitListener);
}

Step SetupPart::deliver_signal(Backend& backend) {
  using Stage = ClientSignal::Stage;
  // An empty batch gets no prelude and no deferred BEGIN, so the connection has the session's role
  // and transaction before the check runs.
  static const Batch no_batch;
  switch (signal->stage()) {
  case Stage::Unchecked:
    if (auto query = connection.next_query(backend, no_batch, {}))
      return Step::run(std::move(query));
    return core_.attempt.node() == backend.node() ? Step::run(signal->check_on(backend))
                                                  : Step::Restart;
  case Stage::Locating:
  case Stage::Delivering: return Step::park(ClientState::AwaitSignal);
  case Stage::Denied: return core_.reject(signal->denial());
  case Stage::ToSelf:
    if (signal->request().signal == parser::Signal::Cancel) return core_.reject(canceled_by_user());
    return Step::ShutDown;
  case Stage::Delivered:
  case Stage::Ignored: break;
  }
  return Step::Next;
}

Step SetupPart::prepare(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (core_.attempt.aside() && client_.is_writable(backend)) {
    core_.attempt.exclude(backend.node()); // it was promoted
  } else if (plan.is_general() && core_.exchange.at_sync_point()) {
    if (auto query = connection.next_query(backend, batch, plan))
      return Step::run(std::move(query));
  }
  if (core_.attempt.node() != backend.node()) return Step::Restart;
  const bool is_on_primary =
      backend.node() == core_.transaction.node() && core_.transaction.on_primary();
  return is_on_primary && visibility.is_due(batch) ? await_visibility(backend) : Step::Next;
}

Step SetupPart::await_visibility(Backend& primary) {
  if (Step step = visibility.next(primary); step != Step::Sleep) return step;
  if (client_.now() >= core_.wait_deadline())
    return core_.reject(make_error(
        sqlstate::kSerializationFailure,
        "query_wait_timeout: the primary does not show a commit that the transaction may have read",
        "That commit is probably waiting for a synchronous standby.", "Retry the transaction."));
  const auto pause = std::clamp<Monotonic::duration>(
      core_.timers.query_age() / 4, std::chrono::microseconds(300), Milliseconds(50));
  return routing_.replay_wait.sleep(monotonic_microseconds(client_.now() + pause));
}

void SetupPart::add_position_query(Backend& backend, const Batch& batch) {
  if (!connection.definitions.can_guard(backend, batch) || !routing_.early.take_position_query())
    return;
  StateSync::Guard guard;
  // The read must take a snapshot of its own, whatever the default isolation level is.
  const bool is_idle = backend.status == 'I';
  if (is_idle) guard.add("START TRANSACTION");
  guard.add(EarlyRead::kPositionQuery);
  if (is_idle) guard.add("END");
  guard.done = [this, &backend](const Error*, Bytes row) {
    routing_.early.on_position(backend, row);
  };
  tracking_.sync.add_guard(std::move(guard));
}

void SetupPart::on_result(const Backend& backend, const InternalResult& result) {
  for (const std::string& message : result.notifications) {
    if (!core_.output.mid_message() && !tracking_.listen.is_duplicate(as_bytes(message)))
      core_.output.write(tracking_.listen.for_client(backend, as_bytes(message)));
  }
}

Step SetupPart::before_release(Waiter& session) {
  const bool is_busy = core_.connections.acquiring() || core_.cancel.in_progress() ||
                       core_.reader.mid_message() || core_.anchor() != nullptr;
  if (!core_.between_transactions() || core_.connections.empty() || is_busy) return Step::Wait;
  if (tracking_.listen.active() && !tracking_.listen.allows_release()) return Step::Wait;
  if (auto query = tracking_.listen.active() ? tracking_.listen.unlisten() : nullptr)
    return Step::run(std::move(query));
  const Backend* primary = core_.connections.primary();
  if (primary != nullptr && core_.connections.is_busy(*primary)) return Step::Wait;
  tracking_.writes.verify();
  // A lookup that has begun is finished, or clients that leave after one read would never get one.
  if (core_.half_close.active() && !probe.looks_up()) return Step::Next;
  SetupQueryPtr query = probe.before_release(session);
  return query != nullptr ? Step::run(std::move(query)) : Step::Next;
}

} // namespace weir::child
