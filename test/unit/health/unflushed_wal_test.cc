#include "health/unflushed_wal.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

constexpr std::int64_t kPatience = UnflushedWal::kPatience;

TEST(UnflushedWal, a_position_is_overdue_after_the_patience) {
  UnflushedWal wal;
  wal.need(200, 1000);
  wal.on_flushed(100);
  EXPECT_TRUE(wal.is_pending());
  EXPECT_EQ(wal.overdue(1000 + kPatience - 1), 0U);
  EXPECT_EQ(wal.overdue(1000 + kPatience), 200U);
  wal.on_flushed(200);
  EXPECT_FALSE(wal.is_pending());
  EXPECT_EQ(wal.overdue(1000 + kPatience), 0U);
}

TEST(UnflushedWal, a_later_position_outlasts_the_flush_of_an_earlier_one) {
  UnflushedWal wal;
  wal.need(200, 1000);
  wal.on_flushed(100);
  wal.need(300, 2000);
  wal.on_flushed(100);
  wal.on_flushed(200);
  EXPECT_EQ(wal.overdue(2000 + kPatience), 300U);
}

TEST(UnflushedWal, a_stream_of_commits_forces_no_flush) {
  UnflushedWal wal;
  for (std::int64_t step = 1; step <= 100; ++step) {
    const std::int64_t now = step * kPatience / 10;
    const auto flushed = static_cast<std::uint64_t>(step) * 100;
    EXPECT_EQ(wal.overdue(now), 0U) << step;
    wal.need(flushed + 150, now);
    wal.on_flushed(flushed);
  }
}

} // namespace
} // namespace weir::health
