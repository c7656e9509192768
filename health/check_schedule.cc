#include "health/check_schedule.h"

#include <algorithm>

namespace weir::health {
namespace {

constexpr Milliseconds kSoon{250};
constexpr int kQuickTries = 60;

} // namespace

Milliseconds until_next_check(const NodeHealth& health, bool kept, const CheckTimes& times) {
  switch (health.belief) {
  case shmem::Belief::Unknown: return kOften;
  case shmem::Belief::Down:
    // It goes on being checked, and more often at first: most are away for a restart. Good answers
    // count once a second.
    return health.good == 0 && health.failures < kQuickTries ? kSoon : kOften;
  case shmem::Belief::Doubtful:
    // A server that says that it is on its way is waited for, and not counted.
    if (health.finding == Finding::Starting) return std::clamp(times.retry_delay, kAtOnce, kSoon);
    return std::max(times.retry_delay, kAtOnce);
  case shmem::Belief::Up: break;
  }
  if (!kept || health.finding == Finding::Full) return kOften;
  const Milliseconds period = times.period > Milliseconds::zero() ? times.period : kSeldom;
  return times.address_period > Milliseconds::zero() ? std::min(period, times.address_period)
                                                     : period;
}

} // namespace weir::health
