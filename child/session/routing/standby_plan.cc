#include "child/session/routing/standby_plan.h"

#include "child/routing/tie_use.h"
#include "common/base/lsn.h"

namespace weir::child {
namespace {

// A standby refuses the other kinds, or runs them without reading a table.
bool may_read_tables(const parser::Statement& statement) {
  using enum parser::StatementKind;
  return is_one_of(statement.kind, Unknown, Select, CopyOut, CopyOther, Explain, Prepare, Execute,
                   DeclareCursor, Lock, Call, Do);
}

bool starts_read(const Batch& batch) {
  return batch.any([&](const BatchItem& item) {
    if (is_one_of(item.what, Sent::Sync, Sent::Close) || continues_portal(batch, item))
      return false;
    return item.text_facts() == nullptr ||
           std::ranges::any_of(item.text_facts()->facts.statements, may_read_tables);
  });
}

// The batch runs wholly in a transaction that has failed or has its only snapshot.
bool sees_nothing_new(const SessionCore& core, const Batch& batch, bool is_repeatable) {
  using enum parser::StatementKind;
  const auto may_end = [](const parser::Statement& one) {
    return is_one_of(one.kind, Commit, Rollback, RollbackTo);
  };
  if (!core.exchange.idle() || batch.any_executed(may_end)) return false;
  if (core.transaction.status() == 'E') return core.exchange.at_sync_point();
  return is_repeatable && !core.state.block().empty() && !core.state.before_queries();
}

// The session's state has it only when its SET has completed, which is too late for the reads that
// are sent behind that. So the SET itself waits.
std::uint64_t pending_min_lsn(const Batch& batch) {
  std::uint64_t lsn = 0;
  const auto add = [&lsn](const parser::Statement& statement) {
    for (const parser::SetChange& change : statement.sets) {
      if (change.parameter == CausalReads::kMinLsn)
        lsn = std::max(lsn, parse_lsn(change.literal).value_or(0));
    }
    return false;
  };
  batch.any_executed(add);
  return lsn;
}

Transaction::Progress progress_after(Transaction::Progress before,
                                     const parser::Statement& statement) {
  using enum parser::StatementKind;
  using Progress = Transaction::Progress;
  if (is_one_of(statement.kind, Commit, Rollback)) return Progress::Settings;
  if (statement.kind == Lock) return std::max(before, Progress::Locks);
  const parser::TransactionModes& modes = statement.transaction;
  const bool names_mode = modes.isolation != parser::TransactionModes::Isolation::Unset ||
                          modes.read_only != parser::Tristate::Unset ||
                          modes.deferrable != parser::Tristate::Unset;
  const bool imports_snapshot = statement.kind == SetTransaction && !names_mode;
  return imports_snapshot || may_read_tables(statement) ? Progress::Snapshot : before;
}

} // namespace

void plan_on_standby(SessionCore& core, const CausalReads& causal, const Batch& batch,
                     const RoutePlan& plan, const parser::TransactionModes& modes) {
  const bool is_repeatable = !core.transaction.idle() &&
                             modes.isolation == parser::TransactionModes::Isolation::RepeatableRead;
  const bool is_open = core.transaction.node() >= 0;
  if (!is_open && core.exchange.at_sync_point())
    core.transaction.set_progress(Transaction::Progress::Settings);
  const bool reads = (is_repeatable && !is_open) ||
                     (starts_read(batch) && !sees_nothing_new(core, batch, is_repeatable));
  // The query of ReplayCheck would take the transaction's snapshot. So it leaves SameNode alone,
  // and checks whatever opens the transaction instead.
  const bool may_check = reads && core.transaction.progress() == Transaction::Progress::Snapshot;
  core.attempt.set_target(lb::standby_route_target(
      is_open && is_repeatable && !may_check ? lb::Scope::SameNode : lb::Scope::AnyReadable));
  // An unanswered batch may have changed the search path or begun a transaction.
  const bool knows_tables = !is_repeatable && core.exchange.idle() && !plan.entries.empty() &&
                            !plan.any([](auto& one) { return !one.text->plain; });
  lb::Visibility wanted{.lsn = pending_min_lsn(batch)};
  if (reads && knows_tables) {
    for (const RoutePlan::Entry& entry : plan.entries) wanted.add(causal.wanted(*entry.text));
  } else if (reads) {
    wanted.add(causal.wanted_by_snapshot());
  }
  core.attempt.set_reads_tables(reads);
  core.attempt.set_behind(
      core.exchange.idle() ? causal.behind(wanted) : causal.behind_or_unchecked(wanted), wanted);
}

void note_progress(Transaction& transaction, const Batch& batch) {
  bool is_open = !transaction.idle();
  for (const BatchItem& item : batch.items) {
    if (item.text_facts() == nullptr || !is_one_of(item.what, Sent::Query, Sent::Bind)) continue;
    for (const parser::Statement& statement : item.text_facts()->facts.statements) {
      const bool begins = is_begin(statement) && !std::exchange(is_open, true);
      transaction.set_progress(begins ? Transaction::Progress::Settings
                                      : progress_after(transaction.progress(), statement));
    }
  }
}

bool takes_unchecked_snapshot(const SessionCore& core, const CausalReads& causal) {
  const bool lacks_snapshot = core.attempt.target().scope == lb::Scope::SameNode &&
                              core.transaction.progress() != Transaction::Progress::Snapshot;
  // An attempt that has its node has opened the transaction itself, after a check.
  if (!lacks_snapshot || core.attempt.node() >= 0 || !core.state.before_queries()) return false;
  const Backend* held = core.connections.at(core.transaction.node());
  return core.transaction.status() == 'T' && held != nullptr && !causal.admits(*held);
}

} // namespace weir::child
