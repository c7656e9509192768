// Whether a session has lost state with its primary connection. The answer can depend on catalog
// lookups that finish after the loss.
#pragma once

#include <cstdint>

namespace weir::child {

class StateLoss {
public:
  bool is_lost() const { return state_ == State::Lost; }
  bool is_settled() const { return state_ == State::None; }
  // A finished transaction may have left session state, which a later rollback does not undo.
  bool has_committed_unknown() const { return committed_unknown_; }

  void on_commit(bool may_leave_state) { committed_unknown_ = may_leave_state; }
  // The connection is lost while the names of finished statements are being looked up.
  void suspect() { change(State::None, State::Unverified); }
  // One of those names has code that changes the session.
  void confirm() { change(State::Unverified, State::Lost); }
  // None of them has, or the client has discarded its state.
  void dismiss() { change(State::Unverified, State::None); }

private:
  enum class State : std::uint8_t {
    None,
    Unverified, // the lookups of the finished names will tell
    Lost,       // final
  };
  void change(State from, State to) {
    if (state_ == from) state_ = to;
  }

  State state_ = State::None;
  bool committed_unknown_ = false;
};

} // namespace weir::child
