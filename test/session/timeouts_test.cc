// Each timeout expires when its parameter says, and not before.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

// The reply of a statement, and how long it took.
struct Timed {
  std::string reply;
  Time took;
};

Timed timed(Stage& stage, Client& client, std::string_view sql) {
  const Time start = stage.now();
  std::string reply = client.query(sql);
  return {std::move(reply), stage.now() - start};
}

// A child checks the limits of its clients at most three times a second.
constexpr Time kCheckPeriod = 334ms;

// The usual margin covers the round trips, and the rounding of timers.
testing::AssertionResult took(Time actual, Time expected, Time margin = 50ms) {
  if (actual >= expected && actual <= expected + margin) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "it took " << actual.count() << " us";
}

constexpr const char* kWrite = "INSERT INTO audit (what) VALUES ('x')";
constexpr const char* kRowOne = "T D:row 1 C:SELECT 1 Z:I";

TEST(Timeouts, query_wait_timeout_ends_the_wait_for_a_full_pool) {
  Stage stage({{"default_pool_size", "1"}, {"query_wait_timeout", "5"}});
  warm_up(stage);
  Client holder(stage);
  Client waiter(stage);
  ASSERT_EQ(holder.query(std::string("BEGIN; ") + kWrite), "C:BEGIN C:INSERT 0 1 Z:T");
  const Timed write = timed(stage, waiter, kWrite);
  EXPECT_EQ(write.reply, "E:53300 Z:I");
  EXPECT_TRUE(took(write.took, 5s));
  EXPECT_EQ(holder.query("COMMIT"), "C:COMMIT Z:I");
}

TEST(Timeouts, standby_wait_timeout_moves_a_read_to_the_primary) {
  Stage stage({{"default_pool_size", "1"}, {"backend_weight2", "0"}});
  Client holder(stage);
  Client reader(stage);
  reader.node_of_read();
  stage.run_for(1s);
  ASSERT_EQ(holder.query("BEGIN READ ONLY"), "C:BEGIN Z:T");
  ASSERT_EQ(holder.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  const Time start = stage.now();
  EXPECT_EQ(reader.node_of_read(), 0);
  EXPECT_TRUE(took(stage.now() - start, 1s));
}

TEST(Timeouts, causal_reads_timeout_ends_the_wait_for_a_lagging_standby) {
  Stage stage(Settings{{"causal_reads_timeout", "200ms"}});
  warm_up(stage);
  Client client(stage);
  // Until its table has been looked up, a write keeps its session on the primary.
  ASSERT_EQ(client.query(kWrite), "C:INSERT 0 1 Z:I");
  stage.run_for(1s);
  for (const int standby : {1, 2}) stage.servers().pause_replay(standby);
  ASSERT_EQ(client.query(kWrite), "C:INSERT 0 1 Z:I");
  const Time start = stage.now();
  EXPECT_EQ(client.node_of_read(), 0);
  EXPECT_TRUE(took(stage.now() - start, 200ms));
}

TEST(Timeouts, query_timeout_ends_a_long_statement) {
  Stage stage(Settings{{"query_timeout", "5"}});
  warm_up(stage);
  Client client(stage);
  const Timed sleep = timed(stage, client, "SELECT pg_sleep(3600)");
  EXPECT_EQ(sleep.reply, "E:57014");
  EXPECT_TRUE(took(sleep.took, 5s, kCheckPeriod));
}

TEST(Timeouts, idle_transaction_timeout_counts_from_the_last_statement) {
  Stage stage(Settings{{"idle_transaction_timeout", "10"}});
  warm_up(stage);
  Client client(stage);
  ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  for (int i = 0; i < 2; ++i) {
    stage.run_for(9900ms);
    ASSERT_EQ(client.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  }
  const Time start = stage.now();
  EXPECT_EQ(client.read_reply(), "E:25P03");
  EXPECT_TRUE(took(stage.now() - start, 9999ms));
}

TEST(Timeouts, a_read_on_a_frozen_standby_runs_again_when_the_health_check_fails) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  stage.network().freeze(client.node_of_read(), 1h);
  const Timed read = timed(stage, client, kPlainRead);
  EXPECT_EQ(read.reply, kRowOne);
  // Two checks must fail, after 3 s each. The second begins when the first is 2 s late, or earlier
  // as an address check, because a Link is a forwarder.
  EXPECT_TRUE(took(read.took, 3s, 3s));
}

TEST(Timeouts, transaction_outage_timeout_lets_transactions_read_without_a_primary) {
  Stage stage(Settings{{"causal_reads_outage_timeout", "0"}});
  warm_up(stage);
  Client client(stage);
  stage.network().stop(0, 1h);
  stage.hurry(true);
  ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  const Timed read = timed(stage, client, kPlainRead);
  EXPECT_EQ(read.reply, "T D:row 1 C:SELECT 1 Z:T");
  EXPECT_TRUE(took(read.took, 29s, 2s));
}

// The replies to a read and a write that begin while a drained primary is down for 90 s.
std::string transaction_across_a_reboot(const Settings& settings) {
  Stage stage(settings);
  warm_up(stage);
  Client client(stage);
  stage.proxy().request(shmem::NodeAction::Drain, 0);
  stage.run_for(3s);
  stage.network().stop(0, 90s);
  stage.hurry(true);
  EXPECT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  client.send(msg::query(kPlainRead));
  stage.run_for(88s);
  stage.hurry(false);
  stage.proxy().request(shmem::NodeAction::Attach, 0); // before the server is up
  const std::string read = client.read_reply();
  return read + " " + client.query("INSERT INTO audit (what) VALUES ('x')");
}

TEST(Timeouts, a_transaction_waits_for_a_drained_primary_as_a_write_does) {
  EXPECT_EQ(transaction_across_a_reboot({}), "T D:row 1 C:SELECT 1 Z:T C:INSERT 0 1 Z:T");
}

TEST(Timeouts, unless_transaction_outage_timeout_is_set) {
  const std::string replies = transaction_across_a_reboot(
      {{"transaction_outage_timeout", "30s"}, {"causal_reads_outage_timeout", "0"}});
  EXPECT_TRUE(replies.starts_with("T D:row 1 C:SELECT 1 Z:T E:")) << replies;
}

} // namespace
} // namespace weir::test
