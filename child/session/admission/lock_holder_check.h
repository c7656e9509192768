// Ends a deadlock between a switchover and a session-level advisory lock.
//
// A switchover waits for the statements that are running, and holds all new ones, so the holder of
// such a lock cannot release it. If a running statement waits for that lock, nothing moves until
// the switchover times out. The holder would lose its connection at the end of the switchover, so
// it loses it now. Only a holder with a held statement is disconnected, because the error then
// reaches it before it does any more work under the lock.
#pragma once

#include "child/session/core/session_core.h"
#include "child/state/pin_set.h"

namespace weir::child {

class LockHolderCheck {
public:
  LockHolderCheck(const SessionCore& core, const PinSet& pins) : core_(core), pins_(pins) {}

  // For a batch that is not admitted. Returns the query that looks for waiters and disconnects the
  // client if there is one, or null if no check is due. A query that fails changes nothing.
  SetupQueryPtr query_if_due();

private:
  static constexpr Milliseconds kPeriod{1000};

  bool is_switching_from(const Backend& backend) const;
  SetupOutcome on_result(InternalResult& result) const;

  const SessionCore& core_;
  const PinSet& pins_;
  Monotonic due_at_{};
};

} // namespace weir::child
