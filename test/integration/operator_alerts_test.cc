// What the alert rules and an operator's procedures rely on.
#include <filesystem>
#include <iterator>
#include <set>
#include <sstream>

#include "test/support/idle_cpu.h"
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

TEST_F(OperatorAlertsTest, the_events_outlast_a_restart) {
  start();
  weir_->reload();
  const auto has_event = [&] { return http_.replies("/api/v1/status", "was reloaded"); };
  expect_soon("the event", has_event);
  weir_->stop();
  weir_->start();
  expect_soon("the event again", has_event);
}

// PostgreSQL 19 warns in the same way of a password that expires soon.
TEST_F(OperatorAlertsTest, a_warning_at_a_server_login_is_logged_once_for_each_role) {
  sql(0, "ALTER ROLE ALL SET default_text_search_config = 'missing'");
  cluster_.wait_replayed();
  start({{"num_init_children", "1"}});
  Connection first(weir_->conninfo());
  first.must("BEGIN; SELECT txid_current()");
  ASSERT_TRUE(insert());
  expect_logged(R"(at the login of role "weir_check": invalid value for parameter)");
  const std::string log = weir_->log();
  const std::string line = R"(at the login of role "app": invalid value for parameter)";
  EXPECT_TRUE(has_text(log, line));
  EXPECT_EQ(log.find(line), log.rfind(line));
}

// The TCP connections of a process, as in /proc/PID/fd.
std::set<std::string> connections_of(pid_t pid) {
  std::set<std::string> found;
  std::error_code gone;
  std::set<std::string> established;
  std::istringstream table(read_file("/proc/net/tcp"));
  for (std::string line; std::getline(table, line);) {
    std::istringstream text(line);
    const std::vector<std::string> fields(std::istream_iterator<std::string>(text), {});
    if (fields.at(3) == "01") established.insert("socket:[" + fields.at(9) + "]");
  }
  for (const auto& fd :
       std::filesystem::directory_iterator("/proc/" + std::to_string(pid) + "/fd")) {
    const std::string target = std::filesystem::read_symlink(fd, gone);
    if (established.contains(target)) found.insert(target);
  }
  return found;
}

TEST_F(OperatorAlertsTest, a_restarted_process_keeps_no_connection_of_the_parent) {
  start({{"auto_promote", "on"}, {"num_init_children", "1"}});
  expect_status("data_loss", "none");
  const pid_t killed = weir_->processes_named("child").at(0);
  ::kill(killed, SIGKILL);
  expect_soon("another child", [&] {
    const std::vector<pid_t> now = weir_->processes_named("child");
    return now.size() == 1 && now[0] != killed;
  });
  ASSERT_TRUE(insert());
  const std::set<std::string> of_parent = connections_of(weir_->pid());
  ASSERT_FALSE(of_parent.empty());
  for (const std::string& one : connections_of(weir_->processes_named("child").at(0)))
    EXPECT_FALSE(of_parent.contains(one));

  ASSERT_TRUE(console("DRAIN NODE 0").ok());
  cluster_.stop(0);
  cluster_.start(0);
  ASSERT_TRUE(console("ATTACH NODE 0").ok());
  ASSERT_TRUE(insert());
  expect_no_process_spins(*weir_);
}

} // namespace
} // namespace weir::test
