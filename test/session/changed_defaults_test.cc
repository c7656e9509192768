// What a direct ALTER ROLE ... SET costs a pool whose clients stay connected.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

// Until pgweir has asked the primary, it rejects each new connection to a standby.
TEST(ChangedDefaults, a_change_soon_after_another_is_followed_as_quickly) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  for (const std::string size : {"5MB", "6MB", "7MB"}) {
    stage.servers().direct(0).must(std::string("ALTER ROLE ") + Client::kUser +
                                   " SET work_mem = '" + size + "'");
    stage.servers().before_request(0);
    for (Link& link : stage.network().links()) {
      if (link.node() != 0 && link.user() == Client::kUser) link.terminate();
    }
    stage.run_for(10ms);
    const Time start = stage.now();
    const std::string expected = "T D:" + size + " C:SHOW Z:I";
    while (client.node_of_read() == 0 || client.query("SHOW work_mem") != expected) {
      ASSERT_LT(stage.now() - start, 1500ms) << size;
      stage.run_for(100ms);
    }
  }
}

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
  EXPECT_EQ(stage.proxy().take_events(), "opened=1 retried.stale_read=1");
}

TEST(ChangedDefaults, an_open_read_only_transaction_waits_for_its_standby_instead_of_failing) {
  Stage stage;
  warm_up(stage);
  Client reader(stage);
  Client writer(stage);
  ASSERT_EQ(reader.query("BEGIN READ ONLY"), "C:BEGIN Z:T");
  ASSERT_EQ(reader.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  stage.servers().direct(0).must(std::string("ALTER ROLE ") + Client::kUser +
                                 " SET work_mem = '5MB'");
  for (int i = 0; i < 30; ++i) {
    writer.node_of_read();
    stage.run_for(100ms);
  }
  for (const int standby : {1, 2}) stage.servers().pause_replay(standby);
  ASSERT_EQ(writer.query("INSERT INTO audit (what) VALUES ('late')"), "C:INSERT 0 1 Z:I");
  reader.send(msg::query("SELECT what FROM audit WHERE what = 'late'"));
  stage.run_for(3s);
  EXPECT_FALSE(reader.poll());
  for (const int standby : {1, 2}) stage.servers().resume_replay(standby);
  EXPECT_EQ(reader.read_reply(), "T D:late C:SELECT 1 Z:T");
  EXPECT_EQ(reader.query("COMMIT"), "C:COMMIT Z:I");
}

// set_config() opens the transaction on a standby, and leaves its anchor to the next statement.
TEST(ChangedDefaults, a_transaction_that_has_only_set_a_parameter_goes_on_with_the_new_defaults) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  Client other(stage);
  const std::string set_tenant = "SELECT set_config('app.tenant', 'acme', true)";
  const std::string read =
      "SELECT concat(current_setting('app.tenant'), current_setting('work_mem')) FROM plain LIMIT 1";
  const std::string write = "INSERT INTO audit (what) VALUES ('late')";
  for (const auto& [size, next] : {std::pair("5MB", read), {"6MB", write}}) {
    for (int i = 0; i < 30; ++i) {
      for (const std::string& sql : {std::string("BEGIN"), set_tenant, read}) client.query(sql);
      ASSERT_EQ(client.query("COMMIT"), "C:COMMIT Z:I");
      stage.run_for(100ms);
    }
    ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
    ASSERT_EQ(client.query(set_tenant), "T D:acme C:SELECT 1 Z:T");
    stage.servers().direct(0).must(std::string("ALTER ROLE ") + Client::kUser +
                                   " SET work_mem = '" + size + "'");
    for (int i = 0; i < 30; ++i) {
      other.query(write);
      other.node_of_read();
      stage.run_for(100ms);
    }
    EXPECT_TRUE(client.query(next).ends_with(" Z:T")) << next;
    EXPECT_EQ(client.query(read), std::string("T D:acme") + size + " C:SELECT 1 Z:T");
    EXPECT_EQ(client.query(write), "C:INSERT 0 1 Z:T");
    ASSERT_EQ(client.query("COMMIT"), "C:COMMIT Z:I");
  }
}

// A read that waits for the primary looks at its standby only every 100 ms.
TEST(ChangedDefaults, it_stays_there_if_the_standby_catches_up_just_before_the_primary_is_free) {
  Stage stage({{"default_pool_size", "1"},
               {"backend_weight2", "0"},
               {"causal_reads", "strict"},
               {"causal_reads_timeout", "50"}});
  Client reader(stage);
  Client writer(stage);
  for (auto pause = 10ms; pause <= 110ms; pause += 20ms) {
    for (int i = 0; i < 30; ++i) {
      reader.node_of_read();
      stage.run_for(100ms);
    }
    ASSERT_EQ(reader.query("BEGIN READ ONLY"), "C:BEGIN Z:T");
    ASSERT_EQ(reader.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
    stage.servers().direct(0).must(std::string("ALTER ROLE ") + Client::kUser +
                                   " SET work_mem = " + std::to_string(100 * pause.count()));
    const std::string write = "INSERT INTO audit (what) VALUES ('late')";
    for (int i = 0; i < 30; ++i) {
      writer.query(write);
      stage.run_for(100ms);
    }
    stage.servers().pause_replay(1);
    ASSERT_EQ(writer.query(write), "C:INSERT 0 1 Z:I");
    ASSERT_EQ(writer.query("BEGIN; " + write), "C:BEGIN C:INSERT 0 1 Z:T");
    reader.send(msg::query(kPlainRead));
    stage.run_for(330ms);
    ASSERT_FALSE(reader.poll());
    stage.servers().resume_replay(1);
    stage.run_for(pause);
    ASSERT_EQ(writer.query("ROLLBACK"), "C:ROLLBACK Z:I");
    ASSERT_EQ(reader.read_reply(), "T D:row 1 C:SELECT 1 Z:T") << pause.count();
    ASSERT_EQ(reader.query("COMMIT"), "C:COMMIT Z:I");
  }
}

} // namespace
} // namespace weir::test
