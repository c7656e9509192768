#include "child/time_sweep.h"

#include <algorithm>

#include "child/session/client_session.h"
#include "child/session_table.h"

namespace weir::child {
namespace {

constexpr Milliseconds kPace{333};

} // namespace

TimeSweep::TimeSweep(Runtime& runtime, SessionTable& sessions)
    : runtime_(runtime), sessions_(sessions) {
  timer_.set(runtime.loop(), [this] { sweep(); });
}

void TimeSweep::expect(Monotonic at) {
  if (at >= next_) return;
  next_ = at;
  timer_.arm(at - runtime_.loop().now());
}

void TimeSweep::sweep() {
  const Monotonic now = runtime_.loop().now();
  const Monotonic next = sessions_.check_times(now);
  next_ = Monotonic::max();
  if (next != Monotonic::max()) expect(std::max(next, now + kPace));
}

} // namespace weir::child
