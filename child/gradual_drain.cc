#include "child/gradual_drain.h"

#include "child/runtime/drain_schedule.h"

namespace weir::child {

void GradualDrain::close_due() {
  constexpr Milliseconds kPeriod{100};
  timer_.arm(kPeriod);
  const Monotonic now = runtime_.loop().now();
  const DrainSchedule schedule(runtime_.config(), control_.state(), now);
  if (!schedule.closes_clients()) return;
  sessions_.resume_if([&](const Sleepers::Asleep& client) {
    return schedule.is_due(client.serial, now - client.active_at >= DrainSchedule::kIdle);
  });
  sessions_.for_each([&](ClientSession& session) {
    if (session.state() == ClientState::Closing) return;
    if (session.has_job_state()) return session.end_after_transaction(false);
    const bool is_busy = !session.is_console() && session.has_open_work();
    const bool is_idle = !is_busy && session.idle_for(now, DrainSchedule::kIdle);
    // The operator may need the console to end a transaction that delays the exit.
    if (session.is_console() && now - session.active_at() < DrainSchedule::kIdle) return;
    if (session.state() == ClientState::Startup && session.identity().is_local()) return;
    if (!schedule.is_due(session.identity().serial, is_idle)) return;
    is_busy ? session.end_after_transaction(true) : session.shut_down();
  });
}

} // namespace weir::child
