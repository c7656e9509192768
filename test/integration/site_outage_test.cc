// All servers go down while pgweir keeps running, and return one by one.
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

using SiteOutageTest = NodeFixture;

TEST_F(SiteOutageTest, the_standby_that_had_more_wal_is_awaited) {
  start({{"auto_promote", "on"}, {"promote_startup_delay", "600"}, {"health_check_period", "1"}});
  cluster_.wait_replayed();
  cluster_.kill_hard(1);
  ASSERT_TRUE(insert());
  expect_soon("node 2 has the row", [&] { return sql(2, kCount) == "1"; });
  const auto checks = [&] {
    return std::stoi(shown(*weir_, 2, "success_count", "SHOW POOL_HEALTH_CHECK_STATS"));
  };
  // The first of them may have begun before the replay.
  const int enough = checks() + 2;
  expect_soon("pgweir knows the position of node 2", [&] { return checks() >= enough; });

  for (const int node : {2, 0}) cluster_.kill_hard(node);
  expect_logged("there is no healthy standby");
  cluster_.start(1);
  // If the steps above took two seconds, node 1 is no candidate at all.
  ASSERT_TRUE(expect_soon("node 1 is not promoted", [&] {
    return weir_->logged("all servers were down; waiting") ||
           weir_->logged("node 1 had stopped streaming");
  })) << weir_->log();
  EXPECT_EQ(sql(1, "SELECT pg_is_in_recovery()"), "t");

  cluster_.start(2);
  ASSERT_TRUE(expect_soon("a write succeeds", [&] { return insert(); })) << weir_->log();
  EXPECT_EQ(shown(*weir_, 2, "role"), "primary");
  EXPECT_EQ(sql(2, kCount), "2");
}

} // namespace
} // namespace weir::test
