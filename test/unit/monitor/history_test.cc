#include "monitor/history.h"

#include <gtest/gtest.h>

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

TEST(History, TheShareOfReadsStartsAgainWithANewPrimary) {
  History history;
  Snapshot now;
  now.nodes.resize(2);
  now.nodes[0].primary = true;
  now.nodes[1].id = 1;
  history.record(now);
  now.nodes[1].totals.statements[static_cast<std::size_t>(shmem::StatementClass::Select)] = 100;
  history.record(now);
  history.add_to(now);
  EXPECT_EQ(now.standby_read_ratio(), 1.0);

  std::swap(now.nodes[0].primary, now.nodes[1].primary);
  for (int second = 0; second < 2; ++second) {
    history.add_to(now);
    EXPECT_EQ(now.standby_read_ratio(), std::nullopt);
    history.record(now);
  }
}

} // namespace
} // namespace weir::monitor
