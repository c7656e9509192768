// The HTTP server, with Prometheus's checker.
#include <fstream>

#include "test/support/monitoring_fixture.h"

namespace weir::test {
namespace {

using MonitoringTest = MonitoringFixture;

TEST_F(MonitoringTest, metrics_show_pools_and_pass_promtool) {
  Pgweir weir(Cluster::shared(), with({{"pool_mode", "transaction"}, {"default_pool_size", "1"}}));
  Connection holder(weir.conninfo());
  Connection waiter(weir.conninfo());
  holder.must("BEGIN");
  holder.must("SELECT txid_current()");
  ASSERT_EQ(PQsendQuery(waiter.raw(), "SELECT txid_current()"), 1);
  expect_metric(R"(pool_waiting_clients{database="app",user="app"} 1)");
  expect_metric(R"(pool_active_connections{database="app",user="app"} 1)");
  holder.must("COMMIT");
  expect_metric(R"(pool_waiting_clients{database="app",user="app"} 0)");
  expect_metric(R"(pool_clients{database="app",user="app"} 2)");
  expect_metric(R"(node_primary{node="0"} 1)");
  const std::string text = get("/metrics");
  EXPECT_FALSE(has(text, R"(wait_duration_seconds_count{database="app"} 0)"));
  std::ofstream(weir.folder() + "/metrics") << text.substr(text.find("\r\n\r\n") + 4);
  const Output checked = shell("promtool check metrics < " + weir.folder() + "/metrics");
  EXPECT_EQ(checked.code, 0) << checked.out;
}

TEST_F(MonitoringTest, bad_requests_disturb_no_other) {
  Pgweir weir(Cluster::shared(), with());
  EXPECT_TRUE(has(get("/other"), " 404 "));
  EXPECT_TRUE(has(reply(open("POST / HTTP/1.1\r\n\r\n")), "HTTP/1.1 501 "));
  EXPECT_FALSE(has(get("/healthz?" + std::string(20000, 'x')), " 200 "));
  std::vector<UniqueFd> slow(100);
  for (UniqueFd& fd : slow) fd = open("GET /healthz HTTP/1.1\r\n");
  EXPECT_TRUE(has(get("/healthz"), " 200 "));
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  EXPECT_FALSE(has(reply(slow.back()), " 200 ")); // the read ends when pgweir closes it
}

} // namespace
} // namespace weir::test
