#include "health/check_tally.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

TEST(CheckTally, good_checks) {
  CheckTally tally;
  tally.tried(1000, true, false, 1030, 50);
  tally.tried(2000, true, false, 2010, 51);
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
    tally.tried(at, false, false, at + 5, 60);
  }
  EXPECT_EQ(tally.counts().total, 0U) << "it is not over";
  tally.tried(3000, false, true, 3005, 62);
  EXPECT_EQ(tally.counts().total, 1U);
  EXPECT_EQ(tally.counts().failed, 1U);
  EXPECT_EQ(tally.counts().retries, 2U);
  EXPECT_EQ(tally.counts().most_retries, 2U);
  EXPECT_EQ(tally.counts().most_ms, 2005U);
  tally.tried(4000, false, false, 4001, 63);
  tally.tried(5000, true, false, 5001, 64);
  EXPECT_EQ(tally.counts().retries, 3U);
  EXPECT_EQ(tally.counts().most_retries, 2U);
  EXPECT_EQ(tally.counts().good, 1U);
}

TEST(CheckTally, goes_on_where_another_has_ended) {
  CheckTally first;
  first.tried(1, true, false, 2, 3);
  CheckTally second(first.counts());
  second.tried(10, true, false, 12, 13);
  EXPECT_EQ(second.counts().total, 2U);
}

} // namespace
} // namespace weir::health
