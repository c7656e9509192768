#include "child/session/routing/replay_wait.h"

namespace weir::child {

Step ReplayWait::await(const lb::Placement& placement, int drawn) {
  core_.attempt.note_arrival();
  core_.attempt.on_awaits_replay(drawn);
  if (placement.waits()) core_.attempt.fix_writes(client_.services.resolver.epoch());
  load_.stop();
  const std::int64_t sample_us = placement.waits() ? causal_.needed_sample_us(placement.awaited)
                                                   : core_.attempt.arrived_at_us();
  client_.services.replay_queue.wait(session_, sample_us, ReplayQueue::Kind::Timed, placement.wait);
  return Step::sleep(ClientState::AwaitReplay);
}

Step ReplayWait::sleep(std::int64_t until_us) {
  client_.services.replay_queue.sleep(session_, until_us);
  return Step::sleep(ClientState::AwaitReplay);
}

void ReplayWait::watch_samples(int drawn) {
  core_.attempt.note_arrival();
  core_.attempt.on_awaits_replay(drawn);
  client_.services.replay_queue.wait(session_, core_.attempt.arrived_at_us(),
                                     ReplayQueue::Kind::Untimed);
}

// The primary's pool may stay full for much longer than the standbys lag. The read keeps its place
// in that queue meanwhile, because they may never catch up.
void ReplayWait::watch_standbys() {
  constexpr std::int64_t kPeriodUs = 100'000;
  core_.attempt.note_arrival();
  // At a multiple of the period, one alarm wakes all such reads.
  const std::int64_t periods = client_.now_us() / kPeriodUs;
  client_.services.replay_queue.sleep(session_, (periods + 1) * kPeriodUs);
}

} // namespace weir::child
