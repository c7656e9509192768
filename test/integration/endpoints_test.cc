// Imitations of managed services: WAL functions that fail, and addresses that are not one server.
#include <gtest/gtest.h>

#include "test/support/meddler.h"
#include "test/support/node_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const char* const kFirstRow = "SELECT v FROM plain WHERE id = 1";
const char* const kCountedInsert = "INSERT INTO written(v) VALUES ('counted')";

std::size_t times_logged(const Pgweir& weir, const std::string& text) {
  const std::string log = weir.log();
  std::size_t count = 0;
  for (auto at = log.find(text); at != std::string::npos; at = log.find(text, at + 1)) ++count;
  return count;
}

class EndpointsTest : public NodeFixture {
protected:
  void revoke(const std::string& functions) const {
    sql(0, "REVOKE EXECUTE ON FUNCTION " + functions + " FROM PUBLIC");
    cluster_.wait_replayed();
  }
  // Node 1 is the balancer, and gets all reads.
  void start_behind(const Meddler& balancer, Settings settings) {
    settings.insert({{"backend_port1", std::to_string(balancer.port())},
                     {"backend_weight2", "0"},
                     {"num_init_children", "1"}});
    start(settings);
  }

  static constexpr const char* kAllFunctions =
      "pg_stat_get_wal_receiver, pg_last_wal_receive_lsn, pg_last_wal_replay_lsn, "
      "pg_last_xact_replay_timestamp, pg_current_wal_lsn, pg_current_wal_insert_lsn, "
      "pg_current_wal_flush_lsn, pg_walfile_name, pg_control_system";
};

TEST_F(EndpointsTest, each_wal_function_may_fail_alone) {
  sql(0, "REVOKE pg_monitor FROM weir_check");
  for (const std::string function : {"pg_stat_get_wal_receiver", "pg_last_wal_receive_lsn",
                                     "pg_last_wal_replay_lsn", "pg_current_wal_lsn"}) {
    SCOPED_TRACE(function);
    revoke(function);
    start({{"causal_reads", "session"}});
    expect_reads_on(1);
    {
      const PausedReplay paused(cluster_);
      Connection writer(weir_->conninfo());
      writer.must(kCountedInsert);
      EXPECT_EQ(writer.value(kCount), sql(0, kCount));
    }
    weir_.reset();
    sql(0, "GRANT EXECUTE ON FUNCTION " + function + " TO PUBLIC");
  }
}

TEST_F(EndpointsTest, without_positions_reads_are_split_and_a_new_primary_is_followed) {
  revoke(kAllFunctions);
  start({{"causal_reads", "session"}, {"sr_check_period", "1"}});
  Connection writer(weir_->conninfo());
  EXPECT_TRUE(weir_->reaches_standby(writer, kCount)) << "a read of unknown names is no write";
  Connection caller(weir_->conninfo());
  caller.must("SELECT f_writes('not looked up yet')");
  expect_soon("the lookup", [&] {
    return caller.exec("SHOW ROUTE 'SELECT 1'").text().find("NotReplayed") != std::string::npos;
  });
  EXPECT_EQ(weir_->node_of(caller, kCount), 0);
  writer.must(kCountedInsert);
  cluster_.wait_replayed();
  EXPECT_EQ(weir_->node_of(writer, kCount), 0);
  writer.must("PGPOOL SET causal_reads = off");
  EXPECT_TRUE(weir_->reaches_standby(writer, kCount));
  ASSERT_TRUE(expect_logged("WAL positions are unavailable"));

  cluster_.stop(0);
  cluster_.promote(1);
  expect_soon("node 1 is the primary", [&] { return weir_->logged("node 1 is the primary"); });
  EXPECT_TRUE(insert());
  expect_reads_on(2);
  EXPECT_EQ(times_logged(*weir_, "WAL positions are unavailable"), 1U);

  weir_->set("delay_threshold", "1GB");
  weir_->reload();
  expect_reads_on(1);
}

TEST(Endpoints, a_reader_endpoint_may_lead_to_the_writer) {
  const Cluster& cluster = Cluster::shared();
  Meddler reader(cluster.port(0));
  Pgweir weir(cluster, {{"backend_port1", std::to_string(reader.port())},
                        {"backend_weight2", "0"},
                        {"query_wait_timeout", "5"}});
  ASSERT_TRUE(expect_soon("the reason", [&] {
    const std::string reasons = shown(weir, 0, "reason") + shown(weir, 1, "reason");
    return reasons.find("same server as the primary") != std::string::npos;
  }));
  Connection client(weir.conninfo());
  client.must("INSERT INTO written(v) VALUES ('one server')");
  EXPECT_EQ(client.value(kFirstRow), "row 1");
  EXPECT_EQ(shown(weir, 0, "role"), "primary");

  reader.lead_to(cluster.port(1)); // the open connections stay with the writer
  expect_soon("reads on node 1", [&] { return weir.node_of(client, kFirstRow) == 1; });
}

TEST_F(EndpointsTest, the_writer_endpoint_takes_over_from_a_reader_that_was_promoted) {
  Meddler writer(cluster_.port(0));
  Meddler reader(cluster_.port(1));
  start_behind(reader, {{"backend_port0", std::to_string(writer.port())},
                        {"auto_promote", "off"},
                        {"query_wait_timeout", "5"}});
  ASSERT_TRUE(insert());
  cluster_.stop(0);
  cluster_.promote(1);
  ASSERT_TRUE(expect_logged("node 1 is the primary"));

  reader.lead_to(cluster_.port(2)); // the health check's connection stays with the new primary
  writer.lead_to(cluster_.port(1));
  ASSERT_TRUE(expect_soon("node 0", [&] { return shown(*weir_, 0, "role") == "primary"; }));
  EXPECT_TRUE(insert());
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(EndpointsTest, no_stale_read_passes_through_a_balancer) {
  for (const char* mode : {"session", "transaction"}) {
    SCOPED_TRACE(mode);
    Meddler balancer(cluster_.port(1));
    start_behind(balancer, {{"causal_reads", "session"}, {"pool_mode", mode}});
    // Its connection to standby 1 stays in use, so the next client gets a new one.
    Connection first(weir_->conninfo());
    first.must(kCountedInsert);
    ASSERT_TRUE(weir_->reaches_standby(first, kCount));
    first.must("BEGIN READ ONLY");
    ASSERT_EQ(weir_->node_of(first, kCount), 1);

    const PausedReplay paused(cluster_, {2});
    balancer.lead_to(cluster_.port(2));
    Connection second(weir_->conninfo());
    Connection in_transaction(weir_->conninfo());
    in_transaction.must("BEGIN");
    ASSERT_EQ(weir_->node_of(in_transaction, kCount), 1) << "it needs no position yet";
    second.must(kCountedInsert);
    const std::string rows = sql(0, kCount);
    const std::string lsn = second.value("SHOW pgweir.last_lsn");
    first.must("SET LOCAL pgweir.min_lsn = '" + lsn + "'");
    Connection waiting(weir_->conninfo());
    waiting.must("SET pgweir.min_lsn = '" + lsn + "'");
    expect_soon("the sampled server has the write", [&] {
      return waiting.exec("SHOW ROUTE 'SELECT 1'").text().find("NotReplayed") == std::string::npos;
    });
    EXPECT_EQ(second.value(kCount), rows);
    EXPECT_EQ(second.value(kCount), rows);
    EXPECT_EQ(second.exec_params(kCount, {}).value(), rows);
    EXPECT_EQ(weir_->node_of(first, kCount), 1) << "its connection leads to the sampled server";
    in_transaction.must("SET LOCAL pgweir.min_lsn = '" + lsn + "'");
    EXPECT_EQ(in_transaction.value(kCount), rows);

    ASSERT_TRUE(expect_reason(1, "leads to several servers"));
    expect_reads_on(1);
    EXPECT_EQ(times_logged(*weir_, "leads to several servers"), 1U);
  }
}

TEST_F(EndpointsTest, a_balancer_is_noticed_and_a_restart_is_no_balancer) {
  Meddler balancer(cluster_.port(1));
  start_behind(balancer,
               {{"causal_reads", "session"}, {"delay_threshold", "1GB"}, {"sr_check_period", "1"}});
  Connection client(weir_->conninfo());
  client.must(kCountedInsert);
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  cluster_.stop(1);
  cluster_.start(1);
  client.must(kCountedInsert);
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  EXPECT_FALSE(weir_->logged("several servers"));

  balancer.lead_to(cluster_.port(2)); // only the health check connects
  ASSERT_TRUE(expect_logged("leads to several servers"));
  expect_reads_on(1);
}

} // namespace
} // namespace weir::test
