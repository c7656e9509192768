#include "cluster/failover/failover_pause.h"

#include <gtest/gtest.h>

#include <limits>
#include <optional>

namespace weir::cluster {
namespace {

TEST(FailoverPause, each_command_gets_a_higher_stamp_even_if_the_clock_is_behind) {
  EXPECT_EQ(next_pause_stamp(0, true, 100), 201);
  EXPECT_EQ(next_pause_stamp(201, false, 150), 300);
  EXPECT_EQ(next_pause_stamp(300, true, 10), 301);
  EXPECT_EQ(next_pause_stamp(301, true, 10), 303);
}

TEST(FailoverPause, the_latest_command_wins) {
  FailoverPause pause;
  pause.merge(301);
  pause.merge(300);
  pause.merge(std::numeric_limits<std::int64_t>::max() - 1);
  EXPECT_TRUE(pause.paused());
  pause.merge(302);
  EXPECT_FALSE(pause.paused());
}

TEST(FailoverPause, a_command_is_answered_when_it_is_shared_or_with_a_warning) {
  FailoverPause pause;
  std::optional<std::string> notice;
  const auto answer = [&](const shmem::NodeOutcome& outcome) { notice = outcome.reason.view(); };
  pause.set(true, answer);
  pause.confirm(0, monotonic_now());
  EXPECT_FALSE(notice);
  pause.confirm(pause.stamp(), monotonic_now());
  EXPECT_EQ(notice, "");
  pause.set(false, answer);
  pause.confirm(0, monotonic_now() + std::chrono::seconds(10));
  EXPECT_NE(notice.value_or("").find("this member only"), std::string::npos);
}

} // namespace
} // namespace weir::cluster
