// The client's transaction: its status as last reported, and where it is open. Does no I/O.
// Each change of the status is passed on to SessionState, which undoes settings accordingly.
#pragma once

#include "child/state/session_state.h"
#include "child/state/split_state.h"
#include "child/state/standby_ties.h"
#include "common/base/error.h"
#include "common/base/invariant.h"
#include <memory>
#include <span>

namespace weir::child {

class Transaction {
public:
  enum class Phase : std::uint8_t {
    Idle,
    Deferred,  // no server has it; the next statement opens it on its node
    OnStandby, // as of opening: the standby may have been promoted since
    OnPrimary,
    Lost, // it has failed and no server has it; pgweir answers until it ends
  };

  explicit Transaction(SessionState& state) : state_(state) {}

  char status() const { return status_; }
  // Where it is open, or -1.
  int node() const { return node_; }
  bool idle() const { return phase_ == Phase::Idle; }
  bool deferred() const { return phase_ == Phase::Deferred; }
  bool on_standby() const { return phase_ == Phase::OnStandby; }
  bool on_primary() const { return phase_ == Phase::OnPrimary; }
  bool lost() const { return phase_ == Phase::Lost; }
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
  // Also for AND CHAIN, which does not change the status.
  void on_completed(const parser::Statement& statement) {
    using enum parser::StatementKind;
    if (statement.kind == RollbackTo && on_primary()) split_.forget_locks();
    if (statement.kind != Commit && statement.kind != Rollback) return;
    ties_.clear();
    split_.clear();
  }

  void open_on(int node, bool primary) {
    enter(primary ? Phase::OnPrimary : Phase::OnStandby, node);
  }
  // A server reported the status. Returns the version of the settings that it now has.
  StateVersion on_ready(char status, bool failed, int node, bool primary) {
    status_ = status;
    ties_.confirm();
    if (status == 'I') enter(Phase::Idle);
    if (status != 'I' && node_ < 0) {
      open_on(node, primary);
      // Only this reply has shown that the standby was promoted, so its cursors are the primary's.
      if (primary && ties_.node() == node) ties_.clear();
    }
    has_unread_locals_ = status == 'T' && on_standby() && !locals_.empty();
    if (!has_unread_locals_) locals_.clear();
    return state_.on_ready(status, failed);
  }
  // pgweir reports the status itself, and no server has the transaction.
  void on_local_ready(char status, bool failed) {
    if (status == 'E') state_.begin_refused();
    state_.on_ready(status_ = status, failed);
    detach();
  }
  // It has failed on its server too.
  void fail() { state_.on_ready(status_ = 'E', true); }
  // Leaves its server. Unless it has failed, the next statement opens it again.
  void detach() {
    if (status_ == 'I') return enter(Phase::Idle);
    enter(status_ == 'T' ? Phase::Deferred : Phase::Lost);
  }
  // It was lost while the client was silent. `error` answers the client's next statement.
  // It must have no savepoint, because ROLLBACK TO would seem to keep the work before that.
  void on_lost(Error error) {
    (void)WEIR_INVARIANT(!state_.has_savepoints());
    state_.on_ready('E', true);
    enter(Phase::Lost);
    split_.clear();
    unreported_ = std::make_unique<Error>(std::move(error));
  }
  const Error* unreported() const { return unreported_.get(); }
  std::unique_ptr<Error> take_unreported() { return std::move(unreported_); }

private:
  void enter(Phase phase, int node = -1) {
    phase_ = phase;
    node_ = node;
    if (phase != Phase::Lost) unreported_.reset();
    if (phase == Phase::Idle) {
      ties_.clear();
      split_.clear();
    }
    if (node >= 0) return;
    ties_.lose();
    forget_locals();
  }

  SessionState& state_;
  std::unique_ptr<Error> unreported_;
  StandbyTies ties_;
  SplitState split_;
  BeginRoute begin_route_;
  std::vector<std::string> locals_;
  bool has_unread_locals_ = false;
  bool is_unused_ = false;
  int node_ = -1;
  Progress progress_ = Progress::Settings;
  Phase phase_ = Phase::Idle;
  char status_ = 'I';
};

} // namespace weir::child
