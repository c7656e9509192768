// Opens a transaction's anchor on the primary, and continues the transaction in it. See SplitState.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

class PrimaryAnchor {
public:
  PrimaryAnchor(SessionCore& core, StateSync& sync)
      : core_(core), client_(core.client), sync_(sync) {}

  // The next round trip, while SplitRules::needs_anchor(). If the transaction is already open on
  // that connection, only its isolation level is checked.
  SetupQueryPtr next_query(Backend& primary, const Batch& batch);
  // What makes the anchor the client's transaction, in place of SessionState::block().
  std::vector<std::string> continuation() const;

private:
  bool names_level(const Batch& batch) const;

  SessionCore& core_;
  const ClientContext& client_;
  StateSync& sync_;
};

} // namespace weir::child
