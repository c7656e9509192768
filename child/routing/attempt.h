// Where the current batch goes, and what has been tried for it. Each batch starts with a new one.
#pragma once

#include "child/protocol/crash_rule.h"
#include "child/protocol/retry.h"
#include "common/base/clock.h"
#include "lb/eligible.h"
#include "lb/route.h"
#include "lb/visibility.h"

namespace weir::child {

class Attempt {
public:
  // `dry_run_node`: where the batch would go without routing_dry_run.
  void set_target(const lb::Target& target, std::optional<int> dry_run_node = {}) {
    target_ = target;
    if (target.reason == lb::Reason::BlockMoves) move_cause_ = target.cause;
    dry_run_node_ = dry_run_node;
  }
  const lb::Target& target() const { return target_; }
  // Why it has moved its transaction. After the move, its target says only InTransaction.
  std::optional<lb::Reason> move_cause() const { return move_cause_; }
  std::optional<int> dry_run_node() const { return dry_run_node_; }
  bool is_read() const {
    return target_.scope == lb::Scope::AnyReadable || target_.scope == lb::Scope::Node;
  }
  // Only the weights chose its node.
  bool is_balanced() const {
    return target_.scope == lb::Scope::AnyReadable && target_.reason == lb::Reason::PlainRead &&
           !primary_only_;
  }

  // -1 until a node is chosen.
  int node() const { return node_; }
  // It reads on a standby while the transaction is open on the primary.
  bool aside() const { return aside_; }
  void use(int node, bool aside = false) {
    node_ = node;
    aside_ = aside;
    awaits_anchor_ = false;
  }
  void choose_again() { node_ = -1; }
  void exclude(int node) {
    excluded_.set(static_cast<std::size_t>(node));
    choose_again();
  }
  // The connection to that node lacks what the batch must see.
  void reject_lagging(int node) {
    exclude(node);
    rejected_lagging_ = true;
  }
  void forget_exclusions() {
    excluded_.reset();
    rejected_lagging_ = false;
  }
  bool rejected_lagging() const { return rejected_lagging_; }
  const lb::NodeSet& excluded() const { return excluded_; }

  // The standbys that lack writes which the batch must see.
  void set_behind(const lb::NodeSet& nodes, const lb::Visibility& wanted) {
    behind_ = nodes;
    if (node_ < 0) wanted_ = wanted;
  }
  // What it had to see when its node was chosen.
  const lb::Visibility& wanted() const { return wanted_; }
  const lb::NodeSet& behind() const { return behind_; }
  // Later reads of the session must not see an older state than this batch.
  void set_reads_tables(bool reads) { reads_tables_ = reads; }
  bool reads_tables() const { return reads_tables_; }

  // See LoadMeter::read_key().
  void set_read_key(std::uint64_t key) { read_key_ = key; }
  std::uint64_t read_key() const { return read_key_; }

  // It needs a cursor, timestamp or snapshot of its standby, so it cannot be retried elsewhere.
  void set_tied(bool tied) { tied_ = tied; }
  bool tied() const { return tied_; }
  // From here on, what the batch must see stays the same. Only the first call counts. It must come
  // after the replies to all earlier batches, because a server would start this one only then.
  void note_arrival() {
    if (arrived_at_us_ == 0) arrived_at_us_ = monotonic_microseconds(monotonic_now());
    wanted_.written_at_us = std::min(wanted_.written_at_us, arrived_at_us_);
  }
  std::int64_t arrived_at_us() const { return arrived_at_us_; } // 0 before note_arrival()

  // The writes in wanted() are all that it must see, unless the catalog leaves this epoch and so
  // gives it other tables. Later ones would only lengthen its wait.
  void fix_writes(std::uint64_t catalog_epoch) { writes_epoch_ = catalog_epoch; }
  bool has_fixed_writes(std::uint64_t catalog_epoch) const {
    return writes_epoch_ == catalog_epoch;
  }

  // A strict read that is sent together with its WAL sample. See EarlyRead.
  struct Early {
    enum class Stage : std::uint8_t { None, Planned, Sent } stage = Stage::None;
    std::int64_t barrier_us = 0; // while it is Planned, this stands in for its own barrier
  };
  const Early& early_read() const { return early_; }
  bool is_early() const { return early_.stage != Early::Stage::None; }
  void set_early_read(Early early) { early_ = early; }
  // It has neither waited for a standby nor been sent.
  bool is_fresh() const { return !awaits_replay_ && !resent_ && !declined_ && !rejected_lagging_; }

  // It waits for a standby. `drawn`: the node that the weights chose, which it must not draw again,
  // or the nodes without a wait would get more than their share.
  void on_awaits_replay(int drawn) {
    awaits_replay_ = true;
    early_ = {};
    drawn_ = drawn;
  }
  // It keeps its draw while its transaction is opened on the primary. Afterwards it must see what
  // has been committed until then, so it counts as arriving again.
  void on_awaits_anchor(int drawn) {
    drawn_ = drawn;
    arrived_at_us_ = 0;
    writes_epoch_.reset();
    awaits_replay_ = false;
    awaits_anchor_ = true;
    choose_again();
  }
  bool awaits_anchor() const { return awaits_anchor_; }
  // Another session waits for an advisory lock of this one, which the batch may release.
  void on_lock_wanted() { lock_is_wanted_ = true; }
  bool lock_is_wanted() const { return lock_is_wanted_; }
  // Its wait for a standby begins now.
  void on_anchor_missing() {
    awaits_anchor_ = false;
    deadline_ = {};
  }
  int drawn() const { return drawn_; }
  bool awaits_replay() const { return awaits_replay_; }
  // True once after each wait.
  bool take_replay_wait() { return std::exchange(awaits_replay_, false); }

  // It has chosen the primary only because the standbys are behind.
  bool is_lag_fallback() const {
    return reason_ ? reason_ == lb::Reason::NotReplayed : target_.cause == lb::Reason::NotReplayed;
  }
  void cancel_lag_fallback() {
    reason_.reset();
    choose_again();
  }

  // The reason to report instead of the target's.
  void override_reason(lb::Reason reason) { reason_ = reason; }
  std::optional<lb::Reason> overriding_reason() const { return reason_; }
  void require_primary(lb::Reason reason) {
    primary_only_ = true;
    reason_ = reason;
  }
  bool primary_only() const { return primary_only_; }

  // Counts the passes through RequestLoop::serve() that have followed each other without a wait.
  int count_pass(bool restarts) { return passes_ = restarts ? passes_ + 1 : 0; }

  // False when there have been too many.
  bool count_failure() { return ++failures_ <= kMaxRetries; }
  int failures() const { return failures_; }
  void resend(bool reprepared) {
    has_recorded_effects_ = !restarted_ && !target_.stands_in;
    resent_ = true;
    early_ = {};
    writes_epoch_.reset();
    reprepared_ |= reprepared;
    deadline_ = {};
  }
  // See CrashGuard.
  void set_repetition(Repetition repetition) { repetition_ = repetition; }
  Repetition repetition() const { return repetition_; }
  bool avoids_primary() const {
    return repetition_ == Repetition::OnStandby || repetition_ == Repetition::OnStandbyForNow;
  }
  // See RestartRule.
  void allow_restart(bool allowed) { may_restart_ = allowed; }
  bool may_restart() const { return may_restart_; }
  // Its server was lost with all that it had done. It is routed again like a new batch.
  void restart() {
    restarted_ = true;
    primary_only_ = false;
    reason_.reset();
    choose_again();
  }
  bool restarted() const { return restarted_; }
  // The last standby that canceled it because of a conflict with recovery, or -1.
  void set_conflict_node(int node) { conflict_node_ = node; }
  int conflict_node() const { return conflict_node_; }
  bool resent() const { return resent_; }
  // It was sent before, and SideEffectTracker still has its effects.
  bool has_recorded_effects() const { return has_recorded_effects_; }
  bool reprepared() const { return reprepared_; }

  // A shared connection has not answered it, so it needs one of its own.
  void on_declined() {
    declined_ = true;
    choose_again();
  }
  bool was_declined() const { return declined_; }

  // It needs the primary only until a catalog lookup has answered. True a few times at most,
  // because it loses its place in a queue whenever it is routed again.
  bool may_route_again() {
    constexpr int kMaxRoutings = 4;
    const bool is_pending =
        target_.reason == lb::Reason::CatalogPending || target_.cause == lb::Reason::CatalogPending;
    return is_pending && ++routings_ <= kMaxRoutings;
  }

  // It is refused to protect other statements, which can happen thousands of times a second.
  void on_shed() { shed_ = true; }
  bool is_shed() const { return shed_; }

  // The end of all waiting, counted from the first call. A limit of 0 means none.
  Monotonic deadline(Monotonic now, std::chrono::seconds limit) {
    if (deadline_ == Monotonic{})
      deadline_ = now + (limit.count() > 0 ? limit : std::chrono::days(365));
    return deadline_;
  }

private:
  lb::NodeSet excluded_;
  lb::NodeSet behind_;
  lb::Visibility wanted_;
  Early early_;
  Monotonic deadline_{};
  lb::Target target_;
  std::optional<int> dry_run_node_;
  std::int64_t arrived_at_us_ = 0;
  std::uint64_t read_key_ = 0;
  std::optional<std::uint64_t> writes_epoch_;
  int node_ = -1;
  int drawn_ = -1;
  int conflict_node_ = -1;
  int failures_ = 0;
  int routings_ = 0;
  int passes_ = 0;
  std::optional<lb::Reason> reason_;
  std::optional<lb::Reason> move_cause_;
  Repetition repetition_ = Repetition::Anywhere;
  bool primary_only_ = false;
  bool rejected_lagging_ = false;
  bool aside_ = false;
  bool tied_ = false;
  bool reads_tables_ = false;
  bool awaits_replay_ = false;
  bool awaits_anchor_ = false;
  bool lock_is_wanted_ = false;
  bool resent_ = false;
  bool may_restart_ = false;
  bool restarted_ = false;
  bool has_recorded_effects_ = false;
  bool reprepared_ = false;
  bool declined_ = false;
  bool shed_ = false;
};

} // namespace weir::child
