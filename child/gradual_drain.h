// Disconnects the clients of a stopping pgweir by the DrainSchedule. It cuts off no transaction.
#pragma once

#include "child/runtime/pooler_view.h"
#include "child/session_table.h"

namespace weir::child {

class GradualDrain {
public:
  GradualDrain(Runtime& runtime, const PoolerView& control, SessionTable& sessions)
      : runtime_(runtime), control_(control), sessions_(sessions) {}
  // Call when a shutdown has begun.
  void start() { timer_.arm(Milliseconds::zero()); }

private:
  void close_due();

  Runtime& runtime_;
  const PoolerView& control_;
  SessionTable& sessions_;
  Timer timer_{runtime_.loop(), [this] { close_due(); }};
};

} // namespace weir::child
