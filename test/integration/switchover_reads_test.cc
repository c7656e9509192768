// Reports during a switchover: only work that may write holds it up.
#include <csignal>

#include "test/support/node_fixture.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

class SwitchoverReadsTest : public NodeFixture {
protected:
  static constexpr const char* kSleepers = " FROM pg_stat_activity WHERE wait_event = 'PgSleep'";

  void expect_sleepers(int node, int count) const {
    expect_soon("reports on node " + std::to_string(node), [&] {
      return sql(node, std::string("SELECT count(*)") + kSleepers) == std::to_string(count);
    });
  }
  void cancel_sleepers(int node) const {
    sql(node, std::string("SELECT count(pg_cancel_backend(pid))") + kSleepers);
  }
};

TEST_F(SwitchoverReadsTest, reports_finish_where_they_run) {
  start({{"backend_weight2", "0"}, {"causal_reads", "global"}});
  ASSERT_TRUE(insert());
  expect_reads_on(1);
  // Each of these session-pooled clients also holds a connection to the primary.
  Connection on_primary(weir_->conninfo());
  Connection on_standby(weir_->conninfo());
  Connection in_transaction(weir_->conninfo());
  for (Connection* client : {&on_primary, &on_standby, &in_transaction}) {
    client->must("INSERT INTO written(v) VALUES ('first')");
    ASSERT_TRUE(weir_->reaches_standby(*client, "SELECT pg_sleep(0)"));
  }
  in_transaction.must("BEGIN READ ONLY");
  ASSERT_EQ(weir_->node_of(in_transaction, "SELECT pg_sleep(0)"), 1);
  const Pending first(on_primary, "/*NO LOAD BALANCE*/ SELECT pg_sleep(600)");
  const Pending second(on_standby, "SELECT pg_sleep(600)");
  expect_sleepers(0, 1);
  expect_sleepers(1, 1);

  const Answer switched = console("SWITCHOVER TO 1 TIMEOUT 10");
  ASSERT_TRUE(switched.ok()) << switched.text();
  EXPECT_TRUE(insert());
  EXPECT_TRUE(first.running());
  EXPECT_TRUE(second.running());
  in_transaction.must("SELECT pg_sleep(0)");
  in_transaction.must("COMMIT");
  cancel_sleepers(0);
  cancel_sleepers(1);
  EXPECT_EQ(first.answer().sqlstate, "57014");
  EXPECT_EQ(second.answer().sqlstate, "57014");
  for (Connection* client : {&on_primary, &on_standby, &in_transaction})
    client->must("INSERT INTO written(v) VALUES ('second')");
  EXPECT_EQ(sql(1, "SELECT count(*) FROM written WHERE v = 'second'"), "3");
  EXPECT_EQ(on_primary.parameter("default_transaction_read_only"), "off");
}

TEST_F(SwitchoverReadsTest, a_report_can_begin_on_the_target_before_its_promotion_is_noticed) {
  start({{"backend_weight2", "0"},
         {"pool_mode", "session"}, // each client keeps a connection from before the promotion
         {"causal_reads", "off"},
         {"failover_command", "'sleep 3'"},
         {"log_min_messages", "info"}});
  Connection client(weir_->conninfo());
  Connection exporter(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  ASSERT_TRUE(weir_->reaches_standby(exporter, kCount));
  Connection admin(weir_->conninfo("app", "pgweir"));
  const Pending switchover(admin, "SWITCHOVER TO 1");
  expect_logged("promoting the standby");
  const pid_t health = weir_->processes_named("health").at(0);
  ::kill(health, SIGSTOP);
  cluster_.promote(1);
  client.must("BEGIN READ ONLY");
  EXPECT_EQ(client.value(kCount), "0");
  exporter.must(std::string("BEGIN READ ONLY; DECLARE export CURSOR FOR ") + kCount);
  ::kill(health, SIGCONT);
  EXPECT_TRUE(switchover.answer().ok());
  EXPECT_EQ(client.value(kCount), "0");
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(exporter.value("FETCH export"), "0");
  EXPECT_EQ(exporter.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SwitchoverReadsTest, a_select_that_writes_is_awaited_while_reads_continue) {
  start({{"pool_mode", "transaction"}});
  expect_reads_on(1);
  Connection writer(weir_->conninfo());
  const Pending write(writer, "/*NO LOAD BALANCE*/ SELECT f_lies('x'), pg_sleep(600)");
  expect_sleepers(0, 1);
  const std::string pid = sql(0, std::string("SELECT pid") + kSleepers);

  Connection admin(weir_->conninfo("app", "pgweir"));
  const Pending switchover(admin, "SWITCHOVER TO 1 TIMEOUT 60");
  expect_logged("server process " + pid);
  Connection reader(weir_->conninfo());
  reader.must("SET work_mem = '7MB'");
  EXPECT_EQ(reader.value(kCount), "0");
  EXPECT_TRUE(switchover.running());
  cancel_sleepers(0);
  EXPECT_TRUE(switchover.answer().ok());
}

TEST_F(SwitchoverReadsTest, a_report_that_recovery_cancels_is_logged) {
  start({{"backend_weight2", "0"}});
  configure(1, "max_standby_streaming_delay", "0");
  Connection client(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT pg_sleep(0) FROM plain WHERE id = 1"));
  const Pending running(client, "SELECT pg_sleep(600) FROM plain WHERE id = 1");
  expect_sleepers(1, 1);
  sql(0, "BEGIN; LOCK plain; INSERT INTO written(v) VALUES ('flushes the lock'); COMMIT; SELECT 1");
  expect_sleepers(0, 1);
  expect_logged(
      "a read was canceled on node 1 by a conflict with recovery, and runs again on the primary");
}

} // namespace
} // namespace weir::test
