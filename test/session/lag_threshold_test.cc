// The lag threshold that "init --causal-reads global" writes.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

const Settings kGlobal{
    {"causal_reads", "global"}, {"delay_threshold_by_time", "5s"}, {"sr_check_period", "2"}};

TEST(LagThreshold, bounds_how_long_a_read_misses_a_write_that_has_bypassed_pgweir) {
  Stage stage(kGlobal);
  warm_up(stage);
  Client client(stage);
  for (const int standby : {1, 2}) stage.servers().pause_replay(standby);
  stage.servers().direct(0).must("INSERT INTO audit (what) VALUES ('direct')");
  stage.run_for(3s);
  EXPECT_GT(client.node_of_read(), 0);
  stage.run_for(6s);
  EXPECT_EQ(client.node_of_read(), 0);
}

TEST(LagThreshold, does_not_end_the_reads_while_there_is_no_primary) {
  Stage stage(kGlobal);
  warm_up(stage);
  Client client(stage);
  stage.run_for(3s);
  stage.network().stop(0, 1h);
  stage.run_for(20s);
  const Time start = stage.now();
  EXPECT_GT(client.node_of_read(), 0);
  EXPECT_LT(stage.now() - start, 1s);
}

TEST(LagThreshold, a_standby_can_catch_up_while_there_is_no_primary) {
  Stage stage(kGlobal);
  warm_up(stage);
  Client client(stage);
  for (const int standby : {1, 2}) stage.servers().pause_replay(standby);
  stage.servers().direct(0).must("INSERT INTO audit (what) VALUES ('direct')");
  stage.run_for(9s);
  stage.network().stop(0, 1h);
  stage.run_for(10s);
  for (const int standby : {1, 2}) stage.servers().resume_replay(standby);
  stage.run_for(3s);
  const Time start = stage.now();
  EXPECT_GT(client.node_of_read(), 0);
  EXPECT_LT(stage.now() - start, 1s);
}

} // namespace
} // namespace weir::test
