#include "common/admin/show_health_checks.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir::admin {
namespace {

TEST(ShowHealthChecks, Rows) {
  shmem::NodeView view;
  view.count = 2;
  view.primary = 0;
  for (std::size_t id = 0; id < 2; ++id) {
    view.nodes[id].hostname.assign("h");
    view.nodes[id].port = 5432;
    view.nodes[id].status = shmem::NodeStatus::Up;
    view.nodes[id].seen_connected = true;
  }
  view.nodes[0].role = shmem::NodeRole::Primary;
  shmem::CheckCounts counts;
  counts.total = 4;
  counts.good = 3;
  counts.failed = 1;
  counts.retries = 2;
  counts.most_retries = 2;
  counts.most_ms = 2100;
  counts.least_ms = 3;
  counts.sum_ms = 2110;
  counts.last = counts.last_good = 1;
  const Rowset rows = show_health_checks(view, std::vector<shmem::CheckCounts>{counts}, true);
  ASSERT_EQ(rows.columns.size(), 20U);
  ASSERT_EQ(rows.rows.size(), 2U);
  for (const Row& row : rows.rows) ASSERT_EQ(row.size(), rows.columns.size());
  const Row& first = rows.rows[0];
  EXPECT_EQ(first[3], "up");
  EXPECT_EQ(first[4], "primary");
  EXPECT_EQ(first[6], "4");
  EXPECT_EQ(first[7], "3");
  EXPECT_EQ(first[8], "1");
  EXPECT_EQ(first[9], "0");
  EXPECT_EQ(first[10], "2");
  EXPECT_EQ(first[11], "0.500000");
  EXPECT_EQ(first[13], "2100");
  EXPECT_EQ(first[14], "3");
  EXPECT_EQ(first[15], "527.500000");
  EXPECT_NE(first[16], "");
  EXPECT_EQ(first[18], "");
  EXPECT_EQ(first[19], "") << "none has failed";
  EXPECT_EQ(rows.rows[1][15], "0.000000") << "never checked";
}

} // namespace
} // namespace weir::admin
