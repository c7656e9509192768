#include "child/session/routing/split_rules.h"

#include "child/routing/tie_use.h"
#include "child/session/routing/admission.h"
#include "child/session/routing/table_locks.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using Anchoring = SplitState::Anchoring;
using parser::StatementKind;

bool may_write(const Batch& batch, const RoutePlan& plan) {
  return batch.kind == Batch::Kind::Function || plan.any([](const RoutePlan::Entry& one) {
    return one.executed != nullptr
               ? lb::execution_counts_as_write(one.executed->facts->facts, one.executed->resolved)
               : lb::counts_as_write(one.text->facts->facts, one.text->resolved);
  });
}

// Later statements of the transaction cannot tell whether it has run.
bool leaves_no_trace(const RoutePlan::Entry& entry) {
  using enum StatementKind;
  const std::optional<lb::Target>& plain = entry.text->plain;
  return (plain && plain->scope != lb::Scope::Primary) ||
         std::ranges::all_of(entry.text->facts->facts.statements, [](const parser::Statement& one) {
           return one.sets.empty() &&
                  is_one_of(one.kind, Show, Begin, SetTransaction, Savepoint, Release, Empty);
         });
}

bool is_commit_or_rollback(const parser::Statement& statement) {
  return is_one_of(statement.kind, StatementKind::Commit, StatementKind::Rollback);
}

bool reads_nothing(const Attempt& attempt, const Batch& batch) {
  const auto may_read = [&attempt](const parser::Statement& one) {
    // Before its lookup, set_config() counts as a read.
    const bool only_sets = only_calls_set_config(one) && !attempt.reads_tables();
    return !is_commit_or_rollback(one) && !only_sets;
  };
  return batch.any(&BatchItem::executes) && !batch.any_executed(may_read);
}

// The second transaction could get no anchor.
bool reads_in_next_transaction(const Batch& batch) {
  bool has_ended = false;
  bool is_open = true;
  return batch.any_executed([&](const parser::Statement& one) {
    if (is_commit_or_rollback(one)) {
      has_ended = true;
      is_open = one.transaction.chain;
    }
    is_open |= is_begin(one);
    return has_ended && is_open && is_query(one);
  });
}

bool may_use_standby(const lb::Target& target) {
  return is_one_of(target.scope, lb::Scope::AnyReadable, lb::Scope::Node) ||
         target.reason == lb::Reason::BlockOnStandby;
}

Error began_without_primary() {
  return make_fatal(
      sqlstate::kConnectionFailure, "the transaction cannot continue on the primary",
      "It has read on a standby, and meanwhile the primary was lost or replaced, or there was none "
      "for longer than transaction_outage_timeout.",
      "Nothing was committed. Retry the transaction.");
}

} // namespace

bool SplitRules::applies(const Batch& batch, const lb::Target& target) const {
  if (!is_in_transaction(batch)) return false;
  if (core_.transaction.on_primary()) return split_.reads_aside();
  const bool is_read_only = target.read_only || (!core_.transaction.idle() && has_read_only_mode());
  return !is_read_only && is_on();
}

bool SplitRules::expects_primary() const {
  const shmem::NodeView& nodes = client_.nodes();
  if (split_.anchoring() == Anchoring::Missing) return false;
  if (nodes.held) return true;
  const bool all_are_standbys =
      nodes.primary >= 0 && nodes.at(nodes.primary).role == shmem::NodeRole::Standby;
  if (all_are_standbys) return false;
  const std::int64_t limit_ms = client_.config().transaction_outage_timeout;
  if (limit_ms == 0) return nodes.primary_lost_at_ms == 0 && is_admitted(core_, nodes.primary);
  const bool promotion_is_near = nodes.successor.node >= 0;
  if (nodes.primary_lost_at_ms == 0 || promotion_is_near) return true;
  const std::optional<std::int64_t> began_at_ms = outage_began_at_ms();
  return !began_at_ms || client_.now_ms() - *began_at_ms < limit_ms;
}

// A drain is planned, so it is no outage. It counts as one for an operator who has set the limit.
std::optional<std::int64_t> SplitRules::outage_began_at_ms() const {
  static const std::string name = "transaction_outage_timeout";
  const config::Config& shared = client_.services.runtime.config();
  const bool is_set =
      shared.sources.contains(name) ||
      client_.config().transaction_outage_timeout != shared.transaction_outage_timeout;
  const std::int64_t lost_at_ms = client_.nodes().primary_lost_at_ms;
  if (is_set) return lost_at_ms;
  const Cluster& cluster = client_.services.cluster;
  if (cluster.drained_primary() >= 0) return std::nullopt;
  return std::max(lost_at_ms, cluster.drain_ended_at_ms().value_or(lost_at_ms));
}

bool SplitRules::needs_anchor(const Batch& batch) const {
  if (!applies(batch, core_.attempt.target()) || core_.transaction.status() == 'E') return false;
  if (split_.has_read()) return false; // it is too late
  if (core_.transaction.on_primary())
    return core_.attempt.target().aside && split_.anchoring() != Anchoring::Complete;
  // The anchor can wait for the first read, and then takes its locks in the same request.
  return !reads_nothing(core_.attempt, batch) && core_.anchor() == nullptr && expects_primary();
}

// The primary has or will get a transaction that holds the locks of the batch.
bool SplitRules::holds_locks(const Batch& batch, const lb::Target& target) const {
  const Transaction& transaction = core_.transaction;
  if (!may_use_standby(target) || transaction.status() == 'E' || transaction.ties().any())
    return false;
  if (transaction.on_primary()) return target.aside;
  if (!applies(batch, target)) return false;
  return core_.anchor() != nullptr || (!split_.has_read() && expects_primary());
}

bool SplitRules::lacks_locks(const Batch& batch, const RoutePlan& plan) const {
  const bool is_open = core_.transaction.on_primary() || core_.anchor() != nullptr;
  return is_open && holds_locks(batch, core_.attempt.target()) &&
         !missing_locks(core_, plan).empty();
}

bool SplitRules::is_unopened() const {
  const bool is_off_primary = core_.transaction.deferred() || core_.transaction.on_standby();
  return is_off_primary && is_on() && !has_read_only_mode() && core_.anchor() == nullptr;
}

std::optional<lb::Reason> SplitRules::objection(const Batch& batch, const RoutePlan& plan,
                                                const lb::Target& target) const {
  if (!may_use_standby(target)) return std::nullopt;
  if (core_.transaction.on_standby() && is_on() && !target.read_only &&
      reads_in_next_transaction(batch))
    return lb::Reason::TransactionControl;
  const bool needs_other_level = split_.anchoring() == Anchoring::Refused && applies(batch, target);
  if (needs_other_level) return lb::Reason::BeginReadWrite;
  if (core_.attempt.primary_only() &&
      core_.attempt.overriding_reason() == lb::Reason::OtherDefaults)
    return lb::Reason::OtherDefaults;
  const bool lock_has_failed = core_.attempt.overriding_reason() == lb::Reason::TableLocks;
  // Otherwise the batch waits for its anchor like any other, and may go on without one.
  const bool has_primary = core_.transaction.on_primary() || core_.anchor() != nullptr ||
                           is_admitted(core_, client_.nodes().primary);
  if (lock_has_failed ||
      (has_primary && holds_locks(batch, target) && !can_lock(core_, batch, plan)))
    return lb::Reason::TableLocks;
  return std::nullopt;
}

bool SplitRules::allows_reads_aside() const {
  if (!split_.reads_aside() || !writes_.has_only_read() || writes_.keeps_transactions())
    return false;
  // Without causal reads, a standby could show an older state than the primary has shown.
  return client_.effective_causal_mode() != config::CausalMode::Off;
}

std::optional<Error> SplitRules::conflict(const Batch& batch, const RoutePlan& plan) const {
  if (!split_.has_read()) return std::nullopt;
  const bool has_failed = core_.transaction.lost() || core_.transaction.status() == 'E';
  if (has_failed) return std::nullopt;
  const bool runs_nothing = batch.extended() && !batch.has_execute();
  if (runs_nothing) return std::nullopt;
  const bool lacks_anchor = split_.anchoring() == Anchoring::Missing ||
                            (core_.transaction.anchored() && core_.anchor() == nullptr);
  // What follows the end of the transaction is no part of it.
  if (!lacks_anchor || has_read_only_mode() || begins_with_end(batch)) return std::nullopt;
  if (!may_write(batch, plan) && !uses_transaction_time(batch, plan)) return std::nullopt;
  return began_without_primary();
}

void SplitRules::on_routed(const Batch& batch, const lb::Target& target) {
  using enum lb::Reason;
  if (!is_one_of(target.cause, NowInBlock, NodeSetting, BeginReadWrite) ||
      core_.transaction.on_primary() || !is_on())
    return;
  if (is_in_transaction(batch)) split_.allow_reads_aside();
}

void SplitRules::on_sent(const Backend& backend, const Batch& batch, const RoutePlan& plan) {
  const bool is_standby = !client_.is_writable(backend);
  // Such a batch has no anchor, so the primary may have other defaults when the transaction needs
  // it.
  const bool ignores_defaults = is_standby && reads_nothing(core_.attempt, batch);
  if (is_in_transaction(batch) && !ignores_defaults) split_.set_defaults(backend.defaults);
  if (is_standby) {
    if (core_.attempt.reads_tables() && applies(batch, core_.attempt.target()))
      core_.transaction.on_standby_read(backend.node());
    return;
  }
  if (!is_in_transaction(batch)) return;
  const bool is_known =
      batch.kind != Batch::Kind::Function && batch.complete() && !batch.leaves_portal();
  if (!is_known || plan.any(std::not_fn(leaves_no_trace))) split_.end_reads();
}

} // namespace weir::child
