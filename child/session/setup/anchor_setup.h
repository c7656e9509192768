// pgweir's own queries on the primary for a transaction that reads on a standby. See SplitState.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

class AnchorSetup {
public:
  explicit AnchorSetup(SessionCore& core)
      : core_(core), client_(core.client), split_(core.transaction.split()) {}

  // Begins the anchor, unless the transaction is already open on that connection. In both cases it
  // reads the server's defaults, which can have changed since the login.
  SetupQueryPtr open(Backend& primary, const Batch& batch);
  // What makes the anchor the client's transaction, in place of SessionState::block().
  std::vector<std::string> continuation() const;
  // Call when continuation() has run.
  void on_continued();
  // Rolls back an anchor whose transaction has ended elsewhere, without waiting for the reply.
  void end_unused();
  // Before a batch on any connection. Lifts the primary's idle timeout if the batch runs elsewhere,
  // and otherwise restores it. Null if there is nothing to do.
  SetupQueryPtr adjust_idle_timeout(Backend& backend, const Batch& batch);

private:
  SetupOutcome on_opened(Backend& primary, const InternalResult& result, bool has_lifted);

  SessionCore& core_;
  const ClientContext& client_;
  SplitState& split_;
};

} // namespace weir::child
