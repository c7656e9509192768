#include <gtest/gtest.h>

#include "watchdog/settings.h"

namespace weir::watchdog {
namespace {

TEST(LeaseTimesTest, TheDeadtimeCountsOnlyIfSetAndCoversTwoStretches) {
  config::Config config;
  config.wd_heartbeat_deadtime = 30;
  EXPECT_EQ(lease_times(config).deadtime(), Milliseconds(3000));
  config.sources["wd_heartbeat_deadtime"] = "pgpool.conf:1";
  const Monotonic sent(std::chrono::hours(1));
  for (const auto& [set, used] :
       {std::pair(0, 3), {2, 3}, {3, 3}, {30, 30}, {INT32_MAX, INT32_MAX}}) {
    config.wd_heartbeat_deadtime = set;
    const LeaseTimes times = lease_times(config);
    EXPECT_EQ(times.deadtime(), std::chrono::seconds(used));
    EXPECT_LE(times.ttl + 2 * times.stretch(), times.deadtime());
    EXPECT_EQ(lease_end(sent, times.deadtime(), times), sent + Milliseconds(2250));
    EXPECT_EQ(address_wait(false, times), address_wait(false, LeaseTimes{}));
  }
}

} // namespace
} // namespace weir::watchdog
