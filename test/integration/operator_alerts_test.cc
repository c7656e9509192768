// What the alert rules and an operator's procedures rely on.
#include "test/support/replication_fixture.h"

namespace weir::test {
namespace {

using OperatorAlertsTest = ReplicationFixture;

TEST_F(OperatorAlertsTest, a_standby_that_is_delayed_on_purpose_is_no_problem) {
  configure(2, "recovery_min_apply_delay", "1h");
  start({{"backend_weight2", "0"}, {"delay_threshold_by_time", "100ms"}});
  ASSERT_TRUE(insert());
  expect_metric(R"(node_apply_delay_seconds{node="2"} 3600)");
  expect_soon("its lag exceeds the threshold", [&] {
    const std::string name = R"(pgweir_node_replication_lag_seconds{node="2"} )";
    const std::string metrics = http_.get("/metrics");
    return metrics.contains(name) &&
           std::stod(metrics.substr(metrics.find(name) + name.size())) > 1;
  });
  EXPECT_TRUE(http_.replies("/metrics", R"(pgweir_problems{level="warning"} 0)"))
      << console("SHOW WARNINGS").text();
  EXPECT_FALSE(doctor().contains("backend_weight2"));
}

TEST_F(OperatorAlertsTest, metrics_have_the_size_of_a_pool_and_the_oldest_transaction) {
  start();
  const Connection client(weir_->conninfo());
  expect_metric(R"(pool_size{database="app",user="app"} 20)");
  ASSERT_TRUE(console("SET POOL app.app = 'pool_size=7'").ok());
  expect_metric(R"(pool_size{database="app",user="app"} 7)");
  Connection outside(cluster_.conninfo(0));
  outside.must("BEGIN");
  expect_soon("its age", [&] {
    return http_.replies("/metrics", R"(pgweir_node_oldest_transaction_seconds{node="0"} 1)");
  });
  outside.must("COMMIT");
  expect_metric(R"(node_oldest_transaction_seconds{node="0"} 0)");
}

} // namespace
} // namespace weir::test
