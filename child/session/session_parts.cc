#include "child/session/session_parts.h"

#include "child/login/defaults_refresh.h"

namespace weir::child {

// The exchange, and any transaction, has ended with an unknown outcome.
void SessionParts::on_lost() {
  reads.next_batch();
  setup.signal.reset();
  tracking.effects.on_exchange_lost();
  tracking.writes.on_transaction_end();
}

void SessionParts::follow_defaults() {
  LoginInfo& login = *client_.login;
  if (login.refresh_is_due && !client_.check_deferred)
    client_.services.defaults_refresh.start(login, client_.identity, client_.secret);
  const bool is_between_transactions = core.transaction.idle() && core.exchange.at_sync_point();
  const auto has_old_defaults = [&](Backend& one) {
    return one.login_change < login.oldest_change;
  };
  const bool follows = core.parsing.predates_defaults() && is_between_transactions;
  if (follows && core.connections.find(has_old_defaults) == nullptr) {
    tracking.effects.on_settings_changed();
    core.timers.schedule();
  }
}

void SessionParts::on_config_changed() {
  core.restrict_messages();
  prepared.statements.match_patterns_again();
  routing.balancer.on_config_changed();
}

void SessionParts::on_end() {
  tracking.on_end();
  recovery.on_end();
  setup.signal.reset();
  routing.limits.release();
}

std::optional<Error> SessionParts::fatal_error(std::size_t console) const {
  if (auto error = tracking.fatal_error()) return error;
  const auto error =
      client_.check_memory(relay.replies.session_memory() + local.commands.memory() + console);
  return error != nullptr ? std::optional(*error) : std::nullopt;
}

StateSize SessionParts::state_size(std::size_t console) const {
  const std::array<StateSize, 4> parts{{
      {prepared.statements.memory(), "prepared statements and portals"},
      {core.state.memory(), "settings and savepoints"},
      {tracking.listen.memory(), "LISTEN channels"},
      {local.commands.memory() + console, "results of SHOW"},
  }};
  StateSize size;
  for (const StateSize& part : parts) size.bytes += part.bytes;
  if (size.bytes > 0)
    size.largest_part = std::ranges::max(parts, {}, &StateSize::bytes).largest_part;
  return size;
}

bool SessionParts::save(SessionSnapshot& snapshot) const {
  if (!core.save(snapshot)) return false;
  client_.save(snapshot);
  tracking.writes.save(snapshot);
  tracking.effects.save(snapshot);
  routing.balancer.save(snapshot);
  routing.causal.save(snapshot);
  prepared.statements.save(snapshot);
  return true;
}

void SessionParts::restore(SessionSnapshot& snapshot, Monotonic active_at) {
  core.phase = ClientState::Idle;
  client_.restore(snapshot);
  core.restrict_messages();
  core.restore(snapshot);
  tracking.writes.restore(snapshot);
  tracking.effects.restore(snapshot);
  tracking.effects.on_settings_changed();
  routing.balancer.restore(snapshot, active_at);
  routing.causal.restore(snapshot);
  prepared.statements.restore(snapshot);
  core.timers.on_activity(active_at);
  core.timers.schedule();
}

} // namespace weir::child
