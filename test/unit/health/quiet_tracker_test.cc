#include "health/quiet_tracker.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace weir::health {
namespace {

TEST(QuietTracker, the_period_starts_again_when_a_transaction_has_ended) {
  QuietTracker tracker;
  const auto add = [&](std::int64_t sent_at, std::string_view snapshot, bool read_only = false) {
    const shmem::QuietPeriod period = tracker.add(
        {.sent_at_us = sent_at, .snapshot = snapshot, .read_only = read_only}, sent_at + 1);
    return fmt::format("{}-{}", period.since_us, period.until_us);
  };
  EXPECT_EQ(add(10, "5:7:5"), "11-10");
  EXPECT_EQ(add(20, "5:7:5"), "11-20");
  EXPECT_EQ(add(30, "7:7:"), "31-30");
  EXPECT_EQ(add(40, "7:7:", true), "41-40");
}

} // namespace
} // namespace weir::health
