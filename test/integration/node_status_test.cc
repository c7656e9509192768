// Errors in health checks (rule 35), and whether "armed" is true.
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class NodeStatusTest : public NodeFixture {
protected:
  bool expect_promotion(const std::string& state, const std::string& detail = {}) const {
    return expect_soon(state + ": " + detail, [&] {
      const Answer answer = console("SHOW POOL_FAILOVER");
      return answer.value() == state && answer.text().find(detail) != std::string::npos;
    });
  }
  void expect_failover() {
    ASSERT_TRUE(expect_promotion("armed"));
    cluster_.kill_hard(0);
    ASSERT_TRUE(expect_logged("has replaced node 0 as the primary"));
    EXPECT_TRUE(insert());
    expect_logged(" follows node ");
  }
  bool logged_once(const std::string& text) const {
    const std::string log = weir_->log();
    return log.find(text) != std::string::npos && log.find(text) == log.rfind(text);
  }
};

TEST_F(NodeStatusTest, failover_works_with_serializable_as_the_default) {
  for (int node = 0; node < kNodes; ++node)
    configure(node, "default_transaction_isolation", "serializable");
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  expect_failover();
}

TEST_F(NodeStatusTest, reads_and_failover_work_without_pg_stat_wal_receiver) {
  sql(0, "CREATE FUNCTION unsupported() RETURNS SETOF pg_stat_wal_receiver LANGUAGE plpgsql AS "
         "$$BEGIN RAISE feature_not_supported USING MESSAGE = 'not on this service'; END$$");
  sql(0, "SET allow_system_table_mods = on; ALTER VIEW pg_stat_wal_receiver RENAME TO receiver; "
         "CREATE VIEW pg_catalog.pg_stat_wal_receiver AS SELECT * FROM unsupported(); "
         "GRANT SELECT ON pg_stat_wal_receiver TO PUBLIC");
  cluster_.wait_replayed();
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  const std::string error =
      "the health check cannot read pg_stat_wal_receiver: not on this service (SQLSTATE 0A000)";
  ASSERT_TRUE(expect_reason(1, error));
  expect_metric("node_failing_check_queries{node=\"1\"} 1");
  expect_reads_on(1);
  EXPECT_TRUE(insert());
  cluster_.wait_replayed();
  expect_failover();
  EXPECT_TRUE(logged_once("node 1: " + error) && logged_once("node 2: " + error));
}

TEST_F(NodeStatusTest, every_query_but_the_role_may_fail_and_is_tried_again) {
  const std::string objects =
      "FUNCTION pg_current_wal_lsn, pg_last_wal_receive_lsn, pg_last_wal_replay_lsn, "
      "pg_last_xact_replay_timestamp, txid_current_snapshot, pg_control_system, "
      "pg_postmaster_start_time, pg_stat_get_activity, pg_stat_get_wal_receiver";
  sql(0, "REVOKE EXECUTE ON " + objects + " FROM PUBLIC");
  cluster_.wait_replayed();
  start({{"causal_reads", "off"}}); // global would need the positions
  ASSERT_TRUE(expect_reason(0, "cannot read the WAL position: permission denied"));
  EXPECT_TRUE(insert());
  expect_reads_on(2);
  sql(0, "GRANT EXECUTE ON " + objects + " TO PUBLIC");
  for (int node = 0; node < kNodes; ++node)
    expect_soon("no reason", [&] { return shown(*weir_, node, "reason").empty(); });

  sql(0, "REVOKE EXECUTE ON FUNCTION pg_is_in_recovery FROM PUBLIC");
  expect_reason(0, "the health check returned an error: permission denied");
  EXPECT_TRUE(insert());
}

TEST_F(NodeStatusTest, armed_means_that_a_promotion_could_happen_now) {
  start({{"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"recovery_user", "'weir_check'"},
         {"recovery_database", "'app'"}});
  ASSERT_TRUE(expect_promotion("blocked", "node 1 does not let \"weir_check\" call pg_promote()"));
  expect_metric("failover_armed 0");
  expect_metric("failover_blocked 1");
  EXPECT_TRUE(http_.replies("/api/v1/status", "call pg_promote()"));
  expect_logged("automatic promotion is blocked: no standby can be promoted");
  sql(0, "GRANT EXECUTE ON FUNCTION pg_promote TO weir_check");
  expect_promotion("armed", "GRANT EXECUTE ON FUNCTION pg_reload_conf()");
  expect_metric("warning{code=\"failover_risk\"} 1");

  // The health check's open connections survive this.
  sql(0, "ALTER ROLE weir_check NOLOGIN");
  expect_promotion("blocked", "is not permitted to log in");
  sql(0, "ALTER ROLE weir_check LOGIN");
  expect_promotion("armed");

  EXPECT_TRUE(console("DETACH NODE 1").ok());
  stop_streaming(2);
  expect_promotion("blocked", "node 1 is detached; node 2 does not stream from the primary");
  EXPECT_TRUE(console("ATTACH NODE 1").ok());
  expect_metric("failover_armed 1");
}

} // namespace
} // namespace weir::test
