#include "monitor/history.h"

#include <gtest/gtest.h>

#include "monitor/primary_reads.h"

namespace weir::monitor {
namespace {

TEST(History, LatencyErrorsAndFailedLoginsCoverTheLastMinute) {
  History history;
  Snapshot now;
  history.record(now); // the node is added later
  shmem::NodeTotals& totals = now.nodes.emplace_back().totals;
  totals.query_times.back() = totals.errors[0] = 1000;
  history.record(now);
  totals.query_times[2] = 100; // from 0.5 to 1 ms
  totals.query_us = 80'000;
  totals.errors[2] = 5;
  now.login_failures[1] = 3;
  now.waiting_clients = 1;
  history.record(now);
  history.add_to(now);
  EXPECT_DOUBLE_EQ(now.nodes[0].recent.mean_seconds(), 0.0008);
  EXPECT_DOUBLE_EQ(now.nodes[0].recent.p99_seconds(), 0.000995);
  EXPECT_DOUBLE_EQ(now.nodes[0].recent.error_ratio(), 0.05);
  EXPECT_EQ(now.recent_login_failures, 3U);

  for (int second = 1; second < kWindowSeconds; ++second) history.record(now);
  history.add_to(now);
  EXPECT_EQ(now.nodes[0].recent.count() + now.nodes[0].recent.errors, 0U);
  EXPECT_EQ(now.recent_login_failures, 0U);
  EXPECT_EQ(now.waiting_seconds, kWindowSeconds);
  now.waiting_clients = 0;
  history.add_to(now);
  EXPECT_EQ(now.waiting_seconds, 0);
}

TEST(PrimaryReads, APromotedNodesReadsAsAStandbyAreLeftOut) {
  Snapshot now;
  now.nodes.resize(2);
  now.nodes[1].primary = true;
  now.nodes[1].totals.decisions[0] = now.nodes[1].totals.decisions[2] = 500;
  now.nodes[0].totals.as_primary[0] = 7;
  now.nodes[1].totals.as_primary[0] = 2;
  const std::vector<PrimaryReads> rows = primary_reads(now);
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].reason, "PlainRead");
  EXPECT_EQ(rows[0].count, 9U);
}

} // namespace
} // namespace weir::monitor
