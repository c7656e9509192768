// Looks at the clients of a child when the time of one of them may be over. One timer for all:
// nothing is armed or taken down when a query begins or ends, and without limits it never fires. At
// most every 333 ms, as PgBouncer; limits are whole seconds.
#pragma once

#include "child/runtime/runtime.h"
#include "common/base/clock.h"
#include "common/base/io/event.h"

namespace weir::child {

class SessionTable;

class TimeSweep {
public:
  TimeSweep(Runtime& runtime, SessionTable& sessions);
  // Looks at everybody at AT, if nothing is due earlier; Monotonic::max(): there is no need to.
  void expect(Monotonic at);

private:
  void sweep();

  Runtime& runtime_;
  SessionTable& sessions_;
  Timer timer_;
  Monotonic next_ = Monotonic::max();
};

} // namespace weir::child
