// DRAIN NODE, for a standby and for the primary.
#include "test/support/lost_work.h"
#include "test/support/node_fixture.h"
#include "test/support/paths.h"
#include "test/support/pending.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

class DrainTest : public NodeFixture {
protected:
  void must(const std::string& command) const {
    const Answer answer = console(command);
    EXPECT_TRUE(answer.ok()) << answer.text();
  }
  void expect_shown(int node, const std::string& column, const std::string& value) const {
    expect_soon(column + " " + value, [&] { return shown(*weir_, node, column) == value; });
  }
  // Until the health check has given its verdict.
  void stop_server(int node) {
    cluster_.stop(node);
    expect_logged(std::to_string(cluster_.port(node)) + ") is down");
  }
};

TEST_F(DrainTest, a_standby_finishes_its_work_and_stays_out_until_it_is_attached) {
  start({{"backend_weight2", "0"},
         {"auto_failback", "on"},
         {"auto_failback_interval", "0"},
         {"failover_command", "'echo script %d'"}});
  expect_reads_on(1);
  Connection idle(weir_->conninfo());
  Connection report(weir_->conninfo());
  ASSERT_EQ(weir_->node_of(idle, kCount), 1);
  report.must("BEGIN READ ONLY");
  ASSERT_EQ(weir_->node_of(report, kCount), 1);
  const std::string pid =
      sql(1, "SELECT pid FROM pg_stat_activity WHERE state = 'idle in transaction'");

  const Answer late = console("DRAIN NODE 1 TIMEOUT 1");
  EXPECT_EQ(late.message,
            "node 1 is not idle after 1 s: 1 client has a statement or transaction in progress "
            "there (server process " +
                pid + "). It keeps draining until ATTACH NODE 1");
  EXPECT_EQ(shown(*weir_, 1, "status"), "draining");
  expect_metric("node_draining{node=\"1\"} 1");
  Connection admin(weir_->conninfo("app", "pgweir"));
  const Pending drain(admin, "DRAIN NODE 1");
  Connection newcomer(weir_->conninfo());
  EXPECT_EQ(weir_->node_of(newcomer, kCount), 0);
  EXPECT_EQ(weir_->node_of(report, kCount), 1);
  EXPECT_TRUE(drain.running());
  report.must("COMMIT");
  EXPECT_TRUE(drain.answer().ok());
  EXPECT_EQ(shown(*weir_, 1, "status"), "drained");
  expect_metric("node_drained{node=\"1\"} 1");
  EXPECT_EQ(console("SWITCHOVER TO 1").message, "node 1 is drained: run ATTACH NODE 1 first");

  stop_server(1);
  cluster_.start(1);
  cluster_.wait_streaming();
  expect_shown(1, "pg_status", "up");
  EXPECT_EQ(weir_->node_of(idle, kCount), 0);
  EXPECT_FALSE(weir_->logged("echo script"));
  weir_->stop();
  weir_->start();
  expect_shown(1, "status", "drained");
  must("ATTACH NODE 1");
  expect_reads_on(1);
}

TEST_F(DrainTest, reads_and_logins_continue_while_the_primary_restarts) {
  Connection(cluster_.conninfo(0, "postgres"))
      .must(read_file(source_dir() + "/etc/auth_query.sql"));
  cluster_.wait_replayed();
  start({{"pool_mode", "transaction"},
         {"causal_reads", "global"},
         {"primary_weight", "1"},
         {"delay_threshold", "100000000"},
         {"sr_check_period", "1"},
         {"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"auth_user", "pgweir_auth"},
         {"auth_dbname", "app"},
         {"auth_query", "'SELECT * FROM pgweir_auth.lookup($1)'"}});
  Connection open(weir_->conninfo());
  open.must("BEGIN");
  open.must("INSERT INTO written(v) VALUES ('counted')");
  Connection admin(weir_->conninfo("app", "pgweir"));
  const Pending drain(admin, "DRAIN NODE 0");
  expect_shown(0, "status", "draining");
  Connection writer(weir_->conninfo());
  const Pending write(writer, "INSERT INTO written(v) VALUES ('counted')");
  EXPECT_EQ(count(), "0");
  open.must("INSERT INTO written(v) VALUES ('counted')");
  EXPECT_TRUE(drain.running());
  open.must("COMMIT");
  ASSERT_TRUE(drain.answer().ok());

  stop_server(0);
  expect_shown(1, "replication_delay", "unknown");
  EXPECT_EQ(open.value(kCount), "2");
  EXPECT_EQ(count(), "2");
  Connection first_login(weir_->conninfo("weir_scram") + " password='scram secret'");
  ASSERT_TRUE(first_login.ok()) << first_login.error();
  first_login.must("SET work_mem = '7MB'");
  EXPECT_EQ(first_login.value("SELECT f_immutable(1)"), "2");
  EXPECT_EQ(shown(*weir_, 0, "automatic_promotion", "SHOW POOL_FAILOVER"), "paused");
  cluster_.start(0);
  expect_shown(0, "pg_status", "up");
  EXPECT_EQ(count(), "2");
  EXPECT_TRUE(write.running());
  must("ATTACH NODE 0");
  EXPECT_TRUE(write.answer().ok());
  EXPECT_EQ(count(), "3");
  EXPECT_EQ(sql(0, kCount), "3");
}

TEST_F(DrainTest, a_single_server_makes_writes_wait_up_to_their_limit) {
  start({{"backend_hostname1", ""},
         {"backend_port1", ""},
         {"backend_weight1", ""},
         {"backend_hostname2", ""},
         {"backend_port2", ""},
         {"backend_weight2", ""},
         {"query_wait_timeout", "2"},
         {"server_login_retry", "1"}});
  Connection client(weir_->conninfo());
  client.must(kCount);
  must("DRAIN NODE 0");
  EXPECT_TRUE(is_closed_at(client, kCount, "query_wait_timeout: the primary is drained"))
      << client.error();
  must("ATTACH NODE 0");
  Connection(weir_->conninfo()).must(kCount);
  EXPECT_EQ(console("DRAIN NODE 7").message, "there is no node 7");
}

class DrainLoadTest : public DrainTest, public testing::WithParamInterface<const char*> {};

// With a small pool, clients are also queued for the node when it is drained.
TEST_P(DrainLoadTest, every_server_restarts_without_an_error) {
  Connection(cluster_.conninfo(0)).must("CREATE TABLE rows (id text)");
  const bool shares = std::string(GetParam()) == "transaction";
  start({{"pool_mode", GetParam()},
         {"causal_reads", "global"},
         {"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"default_pool_size", shares ? "2" : "20"},
         {"log_per_node_statement", "off"}});
  Writers writers(weir_->conninfo(), "rows", 8, std::chrono::milliseconds(2));
  for (const int node : {1, 0}) {
    writers.expect_progress("the start");
    must("DRAIN NODE " + std::to_string(node));
    EXPECT_EQ(
        sql(node,
            "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND state LIKE '%transaction'"),
        "0");
    stop_server(node);
    cluster_.start(node);
    must("ATTACH NODE " + std::to_string(node));
  }
  writers.expect_progress("the restarts");
  writers.stop();
  EXPECT_EQ(writers.errors(), (std::map<std::string, int>{}));
  EXPECT_EQ(writers.lost_connections(), 0);
  EXPECT_EQ(writers.compare(cluster_.conninfo(0)), "");
}

INSTANTIATE_TEST_SUITE_P(PoolModes, DrainLoadTest, testing::Values("session", "transaction"));

} // namespace
} // namespace weir::test
