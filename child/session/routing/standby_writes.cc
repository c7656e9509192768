#include "child/session/routing/standby_writes.h"

#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

bool sets_on(const parser::SetChange& change) {
  return change.action == parser::SetAction::Value && !change.to_default &&
         is_one_of(change.literal, "on", "true", "1");
}

bool asks_for_read_write(const parser::Statement& statement) {
  using enum parser::StatementKind;
  if (is_one_of(statement.kind, Begin, SetTransaction))
    return statement.transaction.read_only == parser::Tristate::No;
  return std::ranges::any_of(statement.sets, [](const parser::SetChange& change) {
    return change.parameter == "transaction_read_only" && !sets_on(change);
  });
}

bool may_clear_default(const parser::Statement& statement) {
  if (statement.kind == parser::StatementKind::Discard) return statement.all;
  return std::ranges::any_of(statement.sets, [&](const parser::SetChange& change) {
    if (change.parameter == "session_characteristics")
      return statement.transaction.read_only == parser::Tristate::No;
    return change.action == parser::SetAction::ResetAll ||
           (change.parameter == kReadOnlyDefault && !sets_on(change));
  });
}

// The default matters only to a transaction that begins after it has changed.
std::optional<Error> read_write_error(const Batch& batch, bool is_cleared, bool may_write) {
  using enum parser::StatementKind;
  if (batch.any_executed(asks_for_read_write))
    return make_error(sqlstate::kFeatureNotSupported,
                      "cannot set transaction read-write mode during recovery",
                      "The session has route = standby.");
  const auto runs_read_write = [&](const parser::Statement& statement) {
    is_cleared |= may_clear_default(statement);
    const bool ends_transaction =
        is_one_of(statement.kind, Commit, Rollback) || (statement.kind == Discard && statement.all);
    may_write |= is_cleared && ends_transaction;
    return may_write && !ends_transaction && !is_one_of(statement.kind, Empty, Set, Reset, Show);
  };
  if (!batch.any_executed(runs_read_write)) return std::nullopt;
  return make_error(sqlstate::kFeatureNotSupported,
                    "cannot begin a transaction in a request that turns off "
                    "default_transaction_read_only",
                    "The session has route = standby.",
                    "Send the later statements in a request of their own.");
}

// A function can change the parameter unseen, but the server reports that.
bool has_read_only_default(const SessionCore& core) {
  const auto reports_off = [&core](Backend& backend) {
    const auto reported = backend.parameters.find(kReadOnlyDefault);
    return core.state.caught_up(backend.applied) && reported != backend.parameters.end() &&
           reported->second == "off";
  };
  return core.state.literal(kReadOnlyDefault) == "on" &&
         core.connections.find(reports_off) == nullptr;
}

} // namespace

Step keep_read_only(SessionCore& core, const Batch& batch) {
  bool is_on = has_read_only_default(core);
  const bool is_busy = !core.exchange.idle();
  if (is_busy && (!is_on || core.exchange.may_change_settings())) return core.await_replies();
  if (!is_on && core.transaction.idle() && core.exchange.at_sync_point()) {
    // Only a change of the recorded value is replayed.
    core.state.adopt({{kReadOnlyDefault, "off"}, {kReadOnlyDefault, "on"}});
    is_on = true;
  }
  std::optional<Error> error = read_write_error(batch, !is_on, !is_on && core.transaction.idle());
  if (!error) return Step::Next;
  if (!core.exchange.at_sync_point()) return core.reach_sync_point();
  return is_busy ? core.await_replies() : core.reject(*std::move(error));
}

void end_read_only(SessionCore& core) {
  core.state.adopt({{kReadOnlyDefault, std::nullopt}});
}

} // namespace weir::child
