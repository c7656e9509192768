// The client's transaction: its status as last reported, and where it is open. Does no I/O.
// It is the only owner of that: each change is a TransactionEvent, which next_phase() must allow.
// Each change of the status is passed on to SessionState, which undoes settings accordingly.
#pragma once

#include "child/state/session_state.h"
#include "child/state/split_state.h"
#include "child/state/standby_ties.h"
#include "child/state/transaction_phase.h"
#include "common/base/error.h"
#include "common/base/invariant.h"
#include <memory>
#include <span>

namespace weir::child {

class Transaction {
public:
  using Phase = TransactionPhase;

  explicit Transaction(SessionState& state) : state_(state) {}

  char status() const { return status_; }
  Phase phase() const { return phase_; }
  // Where its statements run, or -1.
  int node() const { return node_; }
  // These five hold with and without an anchor.
  bool idle() const { return without_anchor(phase_) == Phase::Idle; }
  bool deferred() const { return without_anchor(phase_) == Phase::Deferred; }
  bool on_standby() const { return without_anchor(phase_) == Phase::OnStandby; }
  bool on_primary() const { return without_anchor(phase_) == Phase::OnPrimary; }
  bool lost() const { return without_anchor(phase_) == Phase::Lost; }
  bool anchored() const { return has_anchor(phase_); }
  // In these two, `connection` is a Backend::serial.
  bool is_anchor(std::uint64_t connection) const { return anchored() && connection == anchor_; }
  // The session's connection to `node` has the transaction, its ties or its anchor.
  bool is_open_on(int node, std::uint64_t connection) const {
    return node == node_ || node == ties_.node() || is_anchor(connection);
  }
  // Everything it has done can be repeated on another node.
  bool can_move() const {
    return on_standby() && state_.block_is_repeatable() && !ties_.has_snapshot() &&
           !has_unread_locals_;
  }
  // The current exchange runs code on a standby that may set these parameters locally.
  void expect_locals(std::span<const std::string> names) {
    locals_.insert(locals_.end(), names.begin(), names.end());
  }
  // That code has run, and only the standby knows the values.
  bool has_unread_locals() const { return has_unread_locals_; }
  const std::vector<std::string>& unread_locals() const { return locals_; }
  void forget_locals() {
    locals_.clear();
    has_unread_locals_ = false;
  }
  // After a move, the standby keeps its copy of the transaction open for these.
  const StandbyTies& ties() const { return ties_; }
  StandbyTies& ties() { return ties_; }
  const SplitState& split() const { return split_; }
  SplitState& split() { return split_; }
  // What the text of its BEGIN says about the node. Meaningless while it is idle.
  struct BeginRoute {
    parser::Hint hint;
    bool matches_pattern = false;
  };
  BeginRoute begin_route() const { return begin_route_; }
  void set_begin_route(BeginRoute route) { begin_route_ = route; }
  // What it has sent so far. Only the standby route maintains this.
  enum class Progress : std::uint8_t { Settings, Locks, Snapshot };
  Progress progress() const { return progress_; }
  void set_progress(Progress progress) { progress_ = progress; }
  // The request that ended the previous transaction has begun this one on the primary, and nothing
  // has been sent since.
  bool is_unused() const { return is_unused_ && on_primary() && status_ == 'T'; }
  void set_unused(bool is_unused) { is_unused_ = is_unused; }

  // The events follow.

  // Also for AND CHAIN, which does not change the status.
  void on_completed(const parser::Statement& statement) {
    using enum parser::StatementKind;
    if (statement.kind == RollbackTo && on_primary()) split_.forget_locks();
    if (statement.kind != Commit && statement.kind != Rollback) return;
    untie();
    start_over();
  }
  void open_on(int node, bool primary) {
    apply(primary ? Event::OpenOnPrimary : Event::OpenOnStandby);
    node_ = node;
    unreported_.reset();
  }
  // A server reported the status. Returns the version of the settings that it now has.
  StateVersion on_ready(char status, bool failed, int node, bool primary) {
    status_ = status;
    confirm_ties();
    if (status == 'I') leave_server(Event::End);
    if (status != 'I' && node_ < 0) {
      open_on(node, primary);
      // Only this reply has shown that the standby was promoted, so its cursors are the primary's.
      if (primary && ties_.node() == node) untie();
    }
    has_unread_locals_ = status == 'T' && on_standby() && !locals_.empty();
    if (!has_unread_locals_) locals_.clear();
    return state_.on_ready(status, failed);
  }
  // pgweir reports the status itself, and no server has the transaction.
  void on_local_ready(char status, bool failed) {
    if (status == 'E') state_.begin_refused();
    state_.on_ready(status_ = status, failed);
    leave_server(by_status(Event::Defer));
  }
  // It has failed on its server too.
  void fail() {
    apply(Event::Fail);
    state_.on_ready(status_ = 'E', true);
  }
  // Leaves its server. Unless it has failed, the next statement opens it again.
  void detach() { leave_server(by_status(Event::Leave)); }
  // It was lost while the client was silent. `error` answers the client's next statement.
  // It must have no savepoint, because ROLLBACK TO would seem to keep the work before that.
  void on_lost(Error error) {
    (void)WEIR_INVARIANT(!state_.has_savepoints());
    state_.on_ready('E', true);
    leave_server(Event::Lose);
    split_.clear();
    unreported_ = std::make_unique<Error>(std::move(error));
  }
  const Error* unreported() const { return unreported_.get(); }
  std::unique_ptr<Error> take_unreported() { return std::move(unreported_); }

  void open_anchor(std::uint64_t connection, Monotonic now) {
    apply(Event::OpenAnchor);
    anchor_ = connection;
    split_.on_anchored(now);
  }
  // Call open_on() afterwards.
  void continue_in_anchor() { settle_anchor(Event::ContinueInAnchor, Anchoring::Complete); }
  void go_without_anchor(SplitState::Anchoring why) { settle_anchor(Event::DropAnchor, why); }
  // A read of a table is sent to a standby, in a transaction that may write later.
  void on_standby_read(int node) {
    if (may_open_anchor()) split_.anchoring_ = Anchoring::Missing;
    split_.add_read(node);
  }
  // Forgets its anchor and its reads, because it has ended or begins again.
  void start_over() {
    apply(Event::DropAnchor);
    split_.clear();
  }
  // Once after the transaction has ended without using its anchor: that connection, if the reply
  // to its ROLLBACK is known. Otherwise 0.
  std::uint64_t take_unused_anchor() {
    return may_open_anchor() && !split_.has_reported_ ? std::exchange(anchor_, 0) : 0;
  }

  // The batch that has recorded ties will not run elsewhere.
  void confirm_ties() { ties_.confirm(); }
  // Its standby's copy is no longer needed.
  void untie() { ties_.clear(); }

private:
  using Event = TransactionEvent;
  using Anchoring = SplitState::Anchoring;

  void apply(Event event) {
    const PhaseChange change = next_phase(phase_, event);
    (void)WEIR_INVARIANT(change.is_allowed);
    phase_ = change.next;
  }
  Event by_status(Event if_open) const {
    if (status_ == 'I') return Event::End;
    return status_ == 'T' ? if_open : Event::Abort;
  }
  void leave_server(Event event) {
    apply(event);
    node_ = -1;
    if (!lost()) unreported_.reset();
    if (idle()) {
      ties_.clear();
      split_.clear();
    }
    ties_.lose();
    forget_locals();
  }
  bool may_open_anchor() const { return !anchored() && split_.anchoring_ == Anchoring::Undecided; }
  void settle_anchor(Event event, Anchoring outcome) {
    apply(event);
    anchor_ = 0;
    split_.anchoring_ = outcome;
  }

  SessionState& state_;
  std::unique_ptr<Error> unreported_;
  StandbyTies ties_;
  SplitState split_;
  BeginRoute begin_route_;
  std::vector<std::string> locals_;
  std::uint64_t anchor_ = 0; // Backend::serial
  bool has_unread_locals_ = false;
  bool is_unused_ = false;
  int node_ = -1;
  Progress progress_ = Progress::Settings;
  Phase phase_ = Phase::Idle; // only apply() changes it
  char status_ = 'I';
};

} // namespace weir::child
