#include "common/shmem/recent_runs.h"

#include <gtest/gtest.h>

namespace weir::shmem {
namespace {

void add_runs(RecentRuns& runs, int count, std::int64_t time_us) {
  for (int i = 0; i < count; ++i) runs.add_run(time_us, 100);
}

void add_shared_runs(RecentRuns& runs, int count, std::int64_t work_us) {
  for (int i = 0; i < count; ++i) runs.add_shared_run(work_us, 100, 0);
}

TEST(RecentRuns, NeedsAnUnbrokenRecordOfShortAndSmallRuns) {
  RecentRuns runs;
  add_runs(runs, 15, 50);
  EXPECT_FALSE(runs.expected_work_us(1));
  add_runs(runs, 1, 50);
  EXPECT_EQ(runs.expected_work_us(1), 50);
  runs.add_run(50, RecentRuns::kMaxReplySize + 1);
  EXPECT_FALSE(runs.expected_work_us(1));
  add_runs(runs, 16, 50);
  runs.add_run(RecentRuns::kSlowUs, 100);
  EXPECT_FALSE(runs.expected_work_us(1));
  add_runs(runs, 400, 10'000);
  EXPECT_FALSE(runs.expected_work_us(1));
}

TEST(RecentRuns, ATrialTellsWorkFromWaitingForAProcessor) {
  RecentRuns waits;
  add_runs(waits, 16, 2'000);
  RecentRuns works = waits;
  add_shared_runs(waits, 100, 50);
  add_shared_runs(waits, 3, 5'000);
  EXPECT_LT(waits.expected_work_us(0).value_or(1'000), 200);
  add_shared_runs(works, 20, 2'000);
  EXPECT_FALSE(works.expected_work_us(0));
}

TEST(RecentRuns, FrequentStallsLeadToLongerRestsAndRareOnesToNone) {
  RecentRuns often;
  RecentRuns rarely;
  const auto stall = [](RecentRuns& runs, int runs_after, std::int64_t now_ms) {
    runs.add_stall(50'000, now_ms);
    add_shared_runs(runs, runs_after, 50);
  };
  for (int i = 0; i < 5; ++i) stall(rarely, 30'000, 0);
  EXPECT_TRUE(rarely.expected_work_us(0));
  for (int i = 0; i < 3; ++i) stall(often, 2'000, 0);
  EXPECT_FALSE(often.expected_work_us(499));
  EXPECT_TRUE(often.expected_work_us(500));
  stall(often, 2'000, 500);
  EXPECT_FALSE(often.expected_work_us(1'499));
  EXPECT_TRUE(often.expected_work_us(1'500));
}

} // namespace
} // namespace weir::shmem
