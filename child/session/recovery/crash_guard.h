// Remembers the connections that ended without an explanation while they ran the current batch,
// and applies crash_rule.h before the batch runs again.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

class CrashGuard {
public:
  explicit CrashGuard(SessionCore& core) : core_(core), client_(core.client) {}

  // The batch will run again. False if the server or pgweir has said why the connection ended.
  bool on_lost(const Backend& backend);
  // The same for a shared connection, which does not keep the server's last message.
  void on_shared_lost(const Backend& backend, Monotonic sent_at) { add(backend, sent_at, false); }
  bool has_losses() const { return !losses_.empty(); }
  // Before the batch is routed, if has_losses(). Sets Attempt::repetition().
  Step review();
  void next_batch() { losses_.clear(); }

private:
  void add(const Backend& backend, Monotonic sent_at, bool died_itself);

  SessionCore& core_;
  const ClientContext& client_;
  std::vector<SuddenLoss> losses_;
};

} // namespace weir::child
