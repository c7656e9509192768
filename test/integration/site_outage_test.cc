// All servers go down while pgweir keeps running, and return one by one.
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

using SiteOutageTest = NodeFixture;

TEST_F(SiteOutageTest, the_standby_that_had_more_wal_is_awaited) {
  start({{"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"promote_startup_delay", "600"},
         {"health_check_period", "1"}});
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
  expect_soon("node 2 is back", [&] { return shown(*weir_, 2, "status") == "up"; });
  weir_->set("promote_startup_delay", "0");
  weir_->reload();
  ASSERT_TRUE(expect_soon("a write succeeds", [&] { return insert(); })) << weir_->log();
  EXPECT_EQ(shown(*weir_, 2, "role"), "primary");
  EXPECT_EQ(sql(2, kCount), "2");
}

TEST_F(SiteOutageTest, a_restart_of_all_servers_causes_no_failover) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}, {"health_check_period", "1"}});
  ASSERT_TRUE(insert());
  cluster_.wait_replayed();
  for (const int node : {0, 1, 2}) cluster_.freeze(node);
  for (const int node : {1, 2, 0}) cluster_.kill_hard(node);
  expect_logged("there is no healthy standby");
  for (const int node : {1, 2}) cluster_.start(node);
  expect_logged("all servers were down; waiting");
  cluster_.start(0);
  ASSERT_TRUE(expect_soon("a write succeeds", [&] { return insert(); })) << weir_->log();
  EXPECT_EQ(sql(0, kCount), "2");
  EXPECT_FALSE(weir_->logged("promoting node"));
}

} // namespace
} // namespace weir::test
