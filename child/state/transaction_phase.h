// Where the client's transaction is open, and how each event changes that.
//
// A phase whose name ends in Anchored has an anchor too: a transaction that pgweir has begun on the
// primary (see SplitState). The anchor's connection may have been lost since.
#pragma once

#include <cstdint>

namespace weir::child {

// The lowest bit is the anchor.
enum class TransactionPhase : std::uint8_t {
  Idle,
  IdleAnchored, // the current batch has the client's BEGIN
  Deferred,     // no server has it; the next statement opens it on its node
  DeferredAnchored,
  OnStandby, // as of opening: the standby may have been promoted since
  OnStandbyAnchored,
  OnPrimary,
  OnPrimaryAnchored, // not in its anchor, which was lost or is on a former primary
  Lost,              // it has failed and no server has it; pgweir answers until it ends
  LostAnchored,
};

enum class TransactionEvent : std::uint8_t {
  End,           // the client has no transaction now
  Defer,         // pgweir has reported an open transaction, which no server has
  Abort,         // the same for a failed transaction
  Leave,         // it leaves its server, and the next statement opens it again
  Fail,          // it has failed on its server
  Lose,          // it is given up on all servers
  OpenOnStandby, // these two are also its moves
  OpenOnPrimary,
  OpenAnchor,
  ContinueInAnchor, // the anchor has become the transaction; one of the two moves follows
  DropAnchor,       // it has no anchor from now on
};

constexpr bool has_anchor(TransactionPhase phase) {
  return (static_cast<unsigned>(phase) & 1U) != 0;
}

constexpr TransactionPhase without_anchor(TransactionPhase phase) {
  return static_cast<TransactionPhase>(static_cast<unsigned>(phase) & ~1U);
}

constexpr TransactionPhase with_anchor(TransactionPhase phase) {
  return static_cast<TransactionPhase>(static_cast<unsigned>(phase) | 1U);
}

struct PhaseChange {
  TransactionPhase next;
  // False if only a bug can cause the event in that phase. `next` still says where the event has
  // left the transaction, so that a release build can go on.
  bool is_allowed = true;
};

constexpr PhaseChange next_phase(TransactionPhase phase, TransactionEvent event) {
  using enum TransactionPhase;
  using enum TransactionEvent;
  const TransactionPhase place = without_anchor(phase);
  const auto move_to = [phase](TransactionPhase next) {
    return has_anchor(phase) ? with_anchor(next) : next;
  };
  // Work on the primary cannot be repeated elsewhere.
  const bool may_move = place != OnPrimary;
  switch (event) {
  case End: return {Idle};
  case Defer: return {move_to(Deferred)};
  case Abort: return {move_to(Lost)};
  // Opening a lost transaction again would hide the loss from the client.
  case Leave: return {move_to(Deferred), place != Idle && place != Lost};
  case Fail: return {phase, place != Idle};
  case Lose: return {Lost};
  case OpenOnStandby: return {move_to(OnStandby), may_move};
  case OpenOnPrimary: return {move_to(OnPrimary), may_move};
  case OpenAnchor: return {with_anchor(phase), may_move && place != Lost};
  case ContinueInAnchor: return {place, has_anchor(phase) && may_move && place != Idle};
  case DropAnchor: return {place};
  }
  return {phase, false};
}

} // namespace weir::child
