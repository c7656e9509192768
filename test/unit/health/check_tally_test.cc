#include "health/check_tally.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

TEST(CheckTally, good_checks) {
  CheckTally tally;
  tally.asked(1000);
  tally.answered(true, false, 1030, 50);
  tally.asked(2000);
  tally.answered(true, false, 2010, 51);
  const shmem::CheckCounts& counts = tally.counts();
  EXPECT_EQ(counts.total, 2U);
  EXPECT_EQ(counts.good, 2U);
  EXPECT_EQ(counts.failed + counts.retries, 0U);
  EXPECT_EQ(counts.least_ms, 10U);
  EXPECT_EQ(counts.most_ms, 30U);
  EXPECT_EQ(counts.sum_ms, 40U);
  EXPECT_EQ(counts.last, 51);
  EXPECT_EQ(counts.last_good, 51);
  EXPECT_EQ(counts.last_failed, 0);
}

TEST(CheckTally, a_check_and_its_repetitions_are_one) {
  CheckTally tally;
  for (const int at : {1000, 2000}) {
    tally.asked(at);
    tally.answered(false, false, at + 5, 60);
  }
  EXPECT_EQ(tally.counts().total, 0U) << "it is not over";
  tally.asked(3000);
  tally.answered(false, true, 3005, 62);
  EXPECT_EQ(tally.counts().total, 1U);
  EXPECT_EQ(tally.counts().failed, 1U);
  EXPECT_EQ(tally.counts().retries, 2U);
  EXPECT_EQ(tally.counts().most_retries, 2U);
  EXPECT_EQ(tally.counts().most_ms, 2005U);
  tally.asked(4000);
  tally.answered(false, false, 4001, 63);
  tally.asked(5000);
  tally.answered(true, false, 5001, 64);
  EXPECT_EQ(tally.counts().retries, 3U);
  EXPECT_EQ(tally.counts().most_retries, 2U);
  EXPECT_EQ(tally.counts().good, 1U);
}

TEST(CheckTally, goes_on_where_another_has_ended) {
  CheckTally first;
  first.asked(1);
  first.answered(true, false, 2, 3);
  CheckTally second(first.counts());
  second.asked(10);
  second.answered(true, false, 12, 13);
  EXPECT_EQ(second.counts().total, 2U);
}

} // namespace
} // namespace weir::health
