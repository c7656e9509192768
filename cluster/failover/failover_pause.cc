#include "cluster/failover/failover_pause.h"

#include <algorithm>
#include <limits>

namespace weir::cluster {

std::int64_t next_pause_stamp(std::int64_t stamp, bool paused, std::int64_t now_ms) {
  const std::int64_t next = std::max(stamp + 1, 2 * now_ms);
  return (next % 2 != 0) == paused ? next : next + 1;
}

void FailoverPause::merge(std::int64_t stamp) {
  // A damaged value must leave room for the next command.
  if (stamp < std::numeric_limits<std::int64_t>::max() / 2) stamp_ = std::max(stamp_, stamp);
}

void FailoverPause::set(bool paused, Answer answer) {
  const auto now = std::chrono::duration_cast<Milliseconds>(wall_now().time_since_epoch());
  stamp_ = next_pause_stamp(stamp_, paused, now.count());
  pending_.push_back({stamp_, monotonic_now(), std::move(answer)});
}

void FailoverPause::confirm(std::int64_t shared, Monotonic now) {
  constexpr std::chrono::seconds kSharingLimit{3};
  std::erase_if(pending_, [&](const Pending& command) {
    if (shared < command.stamp && now - command.since < kSharingLimit) return false;
    shmem::NodeOutcome outcome;
    outcome.accepted = true;
    if (shared < command.stamp)
      outcome.reason.assign("this applies to this member only until etcd has a quorum again");
    command.answer(outcome);
    return true;
  });
}

} // namespace weir::cluster
