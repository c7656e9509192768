#include "child/session/recovery/restart_rule.h"

namespace weir::child {
namespace {

bool only_sets_up(const parser::Statement& statement) {
  using enum parser::StatementKind;
  const bool is_recorded =
      !statement.sets.empty() || is_one_of(statement.kind, Begin, SetTransaction, Savepoint, Empty);
  return is_recorded && !statement.opaque_effects;
}

bool stays_in_transaction(const parser::Statement& statement) {
  using enum parser::StatementKind;
  return only_sets_up(statement) ||
         is_one_of(statement.kind, Select, Insert, Update, Delete, Merge, Lock, Show);
}

// Such as dblink or a foreign table, whose work no rollback undoes. The operator's lists say
// nothing about that, and a name that is still being looked up may hide it.
bool may_act_outside(const RoutePlan::Entry& entry) {
  const Resolution& text = *entry.text;
  return text.effects.code.has(parser::Effect::OutlivesReset, parser::Effect::Excused) ||
         text.resolved.writes.all() || !text.resolved.missing.empty();
}

bool has_unknown_item(const Batch& batch) {
  return batch.any([](const BatchItem& item) {
    return !is_one_of(item.what, Sent::Sync, Sent::Close) && item.text_facts() == nullptr;
  });
}

} // namespace

void RestartRule::on_send(const Backend& backend, const Batch& batch, const RoutePlan& plan) {
  const ClientContext& client = core_.client;
  core_.attempt.allow_restart(false);
  if (!client.servers->replicates() || !client.is_home(backend)) return;
  const bool is_alone = batch.complete() && !batch.more_follows && core_.exchange.at_sync_point();
  // Only once, because the statement itself may be what crashes the server.
  if (is_alone && !core_.attempt.restarted()) {
    const bool cannot_write = core_.transaction.idle() && !client.is_writable(backend);
    core_.attempt.allow_restart(cannot_write ? !plan.any(may_act_outside)
                                             : is_first_statement(batch, plan));
  }
  if (has_work_) return;
  const auto does_work = [](const BatchItem& item) {
    if (!is_one_of(item.what, Sent::Query, Sent::Bind, Sent::Execute, Sent::FunctionCall))
      return false;
    return item.text_facts() == nullptr ||
           !std::ranges::all_of(item.text_facts()->facts.statements, only_sets_up);
  };
  has_work_ = batch.any(does_work);
}

bool RestartRule::is_first_statement(const Batch& batch, const RoutePlan& plan) const {
  const Transaction& transaction = core_.transaction;
  const bool can_reopen = transaction.idle()
                              ? batch.leaves_block_open()
                              : transaction.status() == 'T' && !core_.state.block().empty() &&
                                    core_.state.block_is_repeatable();
  if (has_work_ || !can_reopen) return false;
  // Recovery defers a lone BEGIN instead, whatever has ended the connection.
  if (transaction.idle() && !batch.any_executed(std::not_fn(is_begin))) return false;
  // SplitRules decides what becomes of a transaction that has read on a standby.
  if (transaction.split().has_read() || transaction.ties().any()) return false;
  return !has_unknown_item(batch) && !batch.any_executed(std::not_fn(stays_in_transaction)) &&
         !plan.any(may_act_outside);
}

} // namespace weir::child
