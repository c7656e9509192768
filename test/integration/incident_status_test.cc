// What the status and the log say during a change of the primary.
#include <sstream>

#include "test/support/node_fixture.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

class IncidentStatusTest : public NodeFixture {
protected:
  bool status_has(const std::string& text) const { return http_.replies("/api/v1/status", text); }
  void expect_status(const std::string& text) const {
    EXPECT_TRUE(wait_until([&] { return status_has(text); }))
        << text << http_.get("/api/v1/status");
  }
};

TEST_F(IncidentStatusTest, a_switchover_raises_no_false_warning) {
  provoke("@outage");
  start();
  expect_reads_on(1);
  ASSERT_TRUE(console("SWITCHOVER TO 1").ok());
  expect_status("is read-only");
  EXPECT_FALSE(status_has("second_primary"));
  for (const char* text : {"it is writable", "data is stale"})
    EXPECT_FALSE(weir_->logged(text)) << text;
  const auto doctor = [&] {
    return run({.argv = {weir_->binary(), "-f", weir_->config_file(), "doctor"}}).out;
  };
  EXPECT_EQ(doctor().find("all writable"), std::string::npos) << doctor();
  EXPECT_NE(doctor().find("node 0 is fenced, because another node"), std::string::npos) << doctor();

  configure(0, "default_transaction_read_only", "off");
  expect_status("second_primary");
}

TEST_F(IncidentStatusTest, it_names_the_lost_primary_and_the_next_step) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}, {"promote_delay", "60000"}});
  expect_soon("armed", [&] { return console("SHOW POOL_FAILOVER").value() == "armed"; });
  cluster_.kill_hard(0);
  expect_status("was the primary, and does not answer. A standby is promoted in");
  expect_status(R"("former_primary":true)");
  ASSERT_TRUE(console("PAUSE FAILOVER").ok());
  expect_status("Automatic failover is paused. Start the primary");
  weir_->set("promote_delay", "100");
  weir_->reload();
  ASSERT_TRUE(console("RESUME FAILOVER").ok());
  expect_status("is now the primary, and node 0");
  expect_status("sudo pgweir rejoin");
  const Output doctor = run({.argv = {weir_->binary(), "-f", weir_->config_file(), "doctor"}});
  EXPECT_EQ(doctor.out.find("start the server"), std::string::npos) << doctor.out;
}

TEST_F(IncidentStatusTest, each_alarm_of_a_failover_and_a_repair_has_an_all_clear_at_its_level) {
  for (int node = 0; node < kNodes; ++node) configure(node, "synchronous_commit", "on");
  start({{"auto_promote", "on"}, {"synchronous_mode", "on"}, {"backend_promote_priority1", "2"}});
  expect_metric("failover_armed 1");
  cluster_.wait_replayed();
  const std::size_t begin = weir_->log_size();
  cluster_.kill_hard(0);
  expect_logged("failover complete");
  const int primary = sql(1, "SELECT pg_is_in_recovery()") == "f" ? 1 : 2;
  cluster_.rebuild(0, primary);
  const auto has_warned = [&](const std::string& text) {
    std::istringstream lines(weir_->log().substr(begin));
    for (std::string line; std::getline(lines, line);) {
      if (line.find("WARNING") != line.npos && line.find(text) != line.npos) return true;
    }
    return false;
  };
  expect_soon("the node's all-clear",
              [&] { return has_warned(std::to_string(cluster_.port(0)) + ") is up"); });
  EXPECT_TRUE(has_warned("node " + std::to_string(primary) + " is the primary"));
  EXPECT_FALSE(has_warned("commits are blocked"));
  EXPECT_FALSE(weir_->logged("it is fenced"));
  EXPECT_FALSE(weir_->logged("is detached, requested"));
}

TEST_F(IncidentStatusTest, the_replication_state_needs_no_configured_name) {
  start({{"backend_application_name1", ""}, {"sr_check_period", "1"}});
  expect_soon("the state", [&] { return shown(*weir_, 1, "replication_state") == "streaming"; });
}

} // namespace
} // namespace weir::test
