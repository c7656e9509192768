// Causal reads on servers that health does not sample: node 1 is a balancer over both standbys,
// with and without a check user.
#include <gtest/gtest.h>

#include "test/support/meddler.h"
#include "test/support/node_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const char* const kWrite = "INSERT INTO written(v) VALUES ('counted')";

class ReplayCheckTest : public NodeFixture, public testing::WithParamInterface<bool> {
protected:
  // Afterwards `holder_` occupies the only connection to standby 1, and new ones lead to standby 2.
  void start_with(Settings settings = {}) {
    if (!GetParam()) settings.insert({{"sr_check_user", "''"}, {"health_check_user", "''"}});
    settings.insert({{"backend_port1", std::to_string(balancer_.port())},
                     {"backend_weight2", "0"},
                     {"num_init_children", "1"},
                     {"pool_mode", "transaction"},
                     {"causal_reads", "session"}});
    start(settings);
    holder_ = std::make_unique<Connection>(weir_->conninfo());
    holder_->must(kWrite);
    ASSERT_TRUE(weir_->reaches_standby(*holder_, kCount));
    begin_on_standby(*holder_);
    balancer_.lead_to(cluster_.port(2));
  }
  void begin_on_standby(Connection& client) const {
    expect_soon("a transaction on node 1", [&] {
      if (client.transaction() == 'T') client.must("COMMIT");
      client.must("BEGIN");
      return weir_->node_of(client, kCount) == 1;
    });
  }
  void TearDown() override { weir_.reset(); }

  Meddler balancer_{cluster_.port(1)};
  std::unique_ptr<Connection> holder_;
};
INSTANTIATE_TEST_SUITE_P(check_user, ReplayCheckTest, testing::Bool(),
                         testing::PrintToStringParamName());

TEST_P(ReplayCheckTest, a_server_gets_reads_exactly_when_it_has_the_write) {
  start_with({{"causal_reads", "global"}});
  Connection writer(weir_->conninfo());
  Connection reader(weir_->conninfo());
  begin_on_standby(reader);
  {
    const PausedReplay paused(cluster_, {2});
    writer.must(kWrite);
    EXPECT_EQ(writer.value(kCount), "2");
    EXPECT_EQ(writer.exec_params(kCount, {}).value(), "2");
    EXPECT_EQ(reader.value(kCount), "2");
    reader.must("COMMIT");
  }
  EXPECT_TRUE(weir_->reaches_standby(writer, kCount));
  writer.must("PGPOOL SET causal_reads_timeout = 30000");
  for (int rows = 3; rows < 20; ++rows) {
    writer.must(kWrite);
    EXPECT_EQ(writer.value(std::string(kCount) + "/*waits*/"), std::to_string(rows));
  }
  EXPECT_EQ(weir_->nodes_of("/*waits*/"), std::vector(17, 1));
}

TEST_P(ReplayCheckTest, reads_do_not_go_back_in_time_between_the_servers) {
  start_with();
  cluster_.wait_replayed();
  const PausedReplay paused(cluster_, {2});
  sql(0, kWrite);
  expect_soon("standby 1 has it", [&] { return holder_->value(kCount) == "2"; });
  holder_->must("COMMIT");
  Connection other(weir_->conninfo());
  begin_on_standby(other); // takes the connection to standby 1
  EXPECT_EQ(holder_->value(kCount), "2");
}

TEST_P(ReplayCheckTest, a_transaction_that_has_used_the_time_waits_on_its_server) {
  start_with({{"causal_reads", "global"}, {"causal_reads_timeout", "10s"}});
  const std::string read = "SELECT now(), count(*) FROM written WHERE v = 'counted'";
  Connection reader(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(reader, read));
  reader.must("BEGIN READ ONLY");
  const std::string time = reader.value(read);
  delay_replay(cluster_, 2, "50ms");
  ASSERT_TRUE(insert());
  EXPECT_EQ(reader.exec(read).rows, std::vector<Row>{(Row{time, "2"})});
}

TEST_P(ReplayCheckTest, a_transaction_keeps_its_time_through_lag_and_new_tables) {
  start(GetParam() ? Settings{} : Settings{{"sr_check_user", "''"}, {"health_check_user", "''"}});
  const std::string read = "SELECT now(), count(*) FROM written WHERE v = 'counted'";
  sql(0, "CREATE TABLE unseen AS SELECT 1; GRANT SELECT ON unseen TO app");
  Connection reader(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(reader, read));
  reader.must("BEGIN READ ONLY");
  const std::string time = reader.value(read);
  EXPECT_EQ(reader.value("SELECT now() FROM unseen"), time);
  for (const int node : {1, 2}) delay_replay(cluster_, node, "1500ms");
  sql(0, kWrite);
  EXPECT_EQ(reader.exec(read).rows, std::vector<Row>{(Row{time, "1"})});
}

TEST_P(ReplayCheckTest, a_delay_threshold_applies_to_each_server) {
  start_with({{"causal_reads", "off"}, {"delay_threshold", "100kB"}, {"sr_check_period", "1"}});
  expect_reads_on(1);
  if (GetParam()) expect_reason(1, "leads to several servers");
  {
    const PausedReplay paused(cluster_, {2});
    sql(0, "INSERT INTO written(v) SELECT 'counted' FROM generate_series(2, 5000)");
    expect_soon("standby 2 gets no reads", [&] { return count() == "5000"; });
  }
  expect_reads_on(1);
}

TEST_P(ReplayCheckTest, without_the_privilege_reads_use_the_primary_and_the_log_says_why) {
  start_with();
  sql(0, "REVOKE EXECUTE ON FUNCTION pg_control_recovery FROM PUBLIC");
  cluster_.wait_replayed();
  Connection writer(weir_->conninfo());
  writer.must(kWrite);
  expect_soon("the warning", [&] {
    EXPECT_EQ(writer.value(kCount), "2");
    return weir_->logged("cannot read the WAL position on a pooled connection");
  });
  if (GetParam()) return;
  sql(0, "REVOKE EXECUTE ON FUNCTION pg_current_wal_insert_lsn FROM PUBLIC");
  expect_soon("the other warning", [&] {
    writer.must(kWrite);
    EXPECT_EQ(weir_->node_of(writer, kCount), 0);
    return weir_->logged("WAL positions are unavailable with a client's login");
  });
  expect_reads_on(1);
}

} // namespace
} // namespace weir::test
