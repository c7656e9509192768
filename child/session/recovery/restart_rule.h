// Whether a batch may run again from its start if its server is lost before any reply. That is so
// for the first statement of a transaction, because nothing can have been committed, and for
// anything that the standby route runs outside a transaction.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"

namespace weir::child {

class RestartRule {
public:
  explicit RestartRule(SessionCore& core) : core_(core) {}

  // Before each batch is routed.
  void on_batch() {
    if (core_.transaction.idle() && core_.exchange.at_sync_point()) has_work_ = false;
  }
  // Just before each batch is sent. Sets Attempt::may_restart().
  void on_send(const Backend& backend, const Batch& batch, const RoutePlan& plan);

private:
  bool is_first_statement(const Batch& batch, const RoutePlan& plan) const;

  SessionCore& core_;
  bool has_work_ = false; // beyond what SessionState::block() repeats
};

} // namespace weir::child
