#include "health/delay_meter.h"

#include <algorithm>

namespace weir::health {

void DelayMeter::clear() {
  history_ = {};
  waiting_.clear();
}

std::vector<DelayMeter::Measured> DelayMeter::primary_answered(std::uint64_t lsn,
                                                               std::int64_t asked,
                                                               std::int64_t answered,
                                                               const ReplayLag& replay_lag) {
  if (lsn < history_.latest().lsn) history_ = {}; // it is another server
  // The position is of a moment between the two times, so only the answer proves that it exists.
  history_.add({.sent_at = asked, .lsn = lsn, .first_sent_at = answered});
  std::vector<Measured> measured;
  for (const auto& [node, sample] : waiting_) {
    if (sample.answered <= asked)
      measured.push_back({node, measure(sample, lsn, replay_lag(node))});
  }
  std::erase_if(waiting_, [asked](const auto& one) { return one.second.answered <= asked; });
  return measured;
}

shmem::ReplicationDelay DelayMeter::measure(const StandbySample& sample, std::uint64_t lsn,
                                            std::int64_t replay_lag) const {
  shmem::ReplicationDelay delay;
  delay.measured_at = std::max<std::int64_t>(1, sample.answered / 1000);
  if (sample.replayed > lsn) return delay;
  delay.bytes = static_cast<std::int64_t>(lsn - sample.replayed);
  if (delay.bytes == 0) {
    delay.microseconds = 0;
    return delay;
  }
  const std::int64_t horizon = history_.horizon(sample.replayed, 0);
  const std::int64_t most =
      horizon != 0 ? std::max<std::int64_t>(0, sample.answered - horizon) : -1;
  const std::int64_t least = sample.asked - history_.lacks_since(sample.replayed, 0);
  // The primary's own measure first: it is the finest. But it stands still while nothing is
  // replayed, and the age of the last commit counts the time in which nothing was written.
  std::int64_t lag = replay_lag >= 0 ? replay_lag : sample.commit_age;
  if (lag < 0) lag = most;
  if (lag < 0) return delay;
  if (most >= 0) lag = std::min(lag, most);
  delay.microseconds = std::max(lag, least);
  return delay;
}

} // namespace weir::health
