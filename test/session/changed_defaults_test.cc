// What a direct ALTER ROLE ... SET costs a pool whose clients stay connected.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

TEST(ChangedDefaults, the_check_waits_for_one_slow_login_instead_of_starting_more) {
  Stage stage;
  warm_up(stage);
  Client reader(stage);
  Client writer(stage);
  ASSERT_EQ(writer.query("BEGIN; INSERT INTO audit (what) VALUES ('open')"),
            "C:BEGIN C:INSERT 0 1 Z:T");
  stage.run_for(5s);
  stage.proxy().take_events();
  stage.network().set_delay(0, 20ms);
  // It concerns another role, so only the check needs a new connection.
  stage.servers().direct(0).must("ALTER ROLE app SET work_mem = '5MB'");
  for (int i = 0; i < 50; ++i) {
    ASSERT_GT(reader.node_of_read(), 0);
    stage.run_for(100ms);
  }
  EXPECT_EQ(stage.proxy().take_events(), "opened=1");
}

} // namespace
} // namespace weir::test
