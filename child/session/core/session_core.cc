#include "child/session/core/session_core.h"

#include "common/base/sqlstate.h"

namespace weir::child {

Error canceled_by_user() {
  return make_error(sqlstate::kQueryCanceled, "canceling statement due to user request");
}

const Backend* SessionCore::awaited_anchor() const {
  constexpr Milliseconds kGraceWithoutTimeout{1000};
  if (!transaction.anchored() || client.nodes().abandons_anchors) return nullptr;
  const bool is_given_up = client.config().transaction_outage_timeout == 0 &&
                           client.now() - transaction.split().anchored_at() >= kGraceWithoutTimeout;
  return is_given_up ? nullptr : anchor();
}

bool SessionCore::read_without_anchor() {
  if (!attempt.awaits_anchor() || anchor() != nullptr || transaction.on_primary()) return false;
  transaction.go_without_anchor(SplitState::Anchoring::Missing);
  attempt.on_anchor_missing();
  return true;
}

Step SessionCore::await_replies() {
  if (exchange.take_flush()) connections.active()->send(std::string_view("H\0\0\0\4", 5));
  return Step::Wait;
}

Step SessionCore::add_sync() {
  exchange.drop_replies();
  if (exchange.completed_any()) exchange.finish();
  Backend& backend = *connections.active();
  // A server reports the client's SETs only with the next ReadyForQuery, which is now this one.
  return Step::run(setup_named(backend, {}, [this, &backend](InternalResult& result) {
    for (const auto& [name, value] : result.parameters) parameters.report(backend, name, value);
    return SetupOutcome::Continue;
  }));
}

Step SessionCore::reject(Error error) const {
  if (!transaction.on_primary()) return Step::refuse(std::move(error));
  return Step::run(setup_abort(*connections.at(transaction.node()), std::move(error)));
}

Step SessionCore::reject_after_replies(Error error) {
  if (!exchange.idle()) return await_replies();
  // A Sync would commit the earlier part of the request.
  return exchange.at_sync_point() ? reject(std::move(error)) : Step::disconnect(std::move(error));
}

void SessionCore::on_login(LoginResult& login, std::string& out) {
  for (const auto& parameter : login.startup)
    connections.custom_settings().add({.set = parser::setting_bit(parameter.first)});
  state.set_startup_parameters(std::move(login.startup));
  parameters.on_login(std::move(login.reported), out);
  timers.schedule();
}

void SessionCore::on_answered(Outcome outcome) {
  if (outcome != Outcome::Retry) return timers.on_ready(client.now());
  attempt.resend(exchange.rerun() == Rerun::Reprepare);
  names.drop_pending();
  names.rollback();
}

void SessionCore::next_batch() {
  reader.consume(!exchange.at_sync_point());
  exchange.retain(Retention::None);
  names.commit();
  attempt = {};
}

void SessionCore::on_finished(Outcome outcome) {
  if (outcome != Outcome::Local) exchange.finish();
  if (outcome == Outcome::Lost) {
    reader.restart();
    attempt = {};
    parameters.invalidate();
  }
  if (!exchange.at_sync_point()) return;
  output.drop_held();
  if (transaction.idle()) parameters.on_transaction_end();
}

std::pair<std::optional<Error>, Monotonic> SessionCore::check_timers(Monotonic now) {
  using enum TimeState::Phase;
  const TimeState::Phase busy = waits() ? Waiting : Running;
  const auto [over, next] = timers.check(phase == ClientState::Idle ? Idle : busy, now);
  if (over == TimeOver::Nothing) return {std::nullopt, next};
  Error error = time_error(over, timers.limits(), client.identity.user);
  if (over != TimeOver::NotifyWaiting) return {std::move(error), next};
  if (attempt.behind().any() && phase != ClientState::AwaitBackend)
    error.message = "waiting for the primary, or for a standby to catch up (causal_reads)";
  else if (phase == ClientState::AwaitPrimary && !client.standby_only &&
           client.servers->writer() < 0)
    error.message = "waiting for a primary, because none is available";
  output.notice(error);
  return {std::nullopt, next};
}

bool SessionCore::save(SessionSnapshot& snapshot) const {
  auto saved = state.saved();
  if (!saved) return false;
  snapshot.state = std::move(*saved);
  parameters.save(snapshot);
  snapshot.settings_read = connections.custom_settings().so_far().read;
  snapshot.settings_set = connections.custom_settings().so_far().set;
  return true;
}

void SessionCore::restore(SessionSnapshot& snapshot) {
  state.restore_saved(std::move(snapshot.state));
  parameters.restore(snapshot);
  connections.custom_settings().add({snapshot.settings_read, snapshot.settings_set});
}

} // namespace weir::child
