// Ordinary operations during which a promotion would lose acknowledged rows, and state that must
// survive a restart.
#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "test/support/meddler.h"
#include "test/support/pcp_operator.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

class SafeFailoverTest : public testing::Test {
protected:
  void start(Settings settings = {}) {
    settings.insert({{"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"recovery_user", "'postgres'"},
                     {"promote_delay", "100"},
                     {"admin_users", "'app'"},
                     {"query_wait_timeout", "2"}});
    weir_ = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    enable_pcp(*weir_);
    weir_->start();
    expect_stored(":" + std::to_string(cluster_.port(1)) +
                      " 127.0.0.1:" + std::to_string(cluster_.port(2)) + "\n",
                  2);
    EXPECT_TRUE(console("SHOW POOL_FAILOVER").ok()); // logins are known from now on
  }
  void restart() {
    weir_->stop();
    weir_->launch();
    ASSERT_TRUE(weir_->wait_ready());
  }
  // Waits until the status file has `text` that many times.
  void expect_stored(const std::string& text, int times = 1) {
    expect_soon("the status file has " + text, [&] {
      const std::string status = read_file(weir_->folder() + "/pgpool_status");
      const std::size_t at = status.find(text);
      return at != std::string::npos && (times == 1 || status.rfind(text) != at);
    });
  }
  Answer console(const std::string& command) {
    return Connection(weir_->conninfo("app", "pgweir")).exec(command);
  }
  std::string sql(int node, const std::string& text) {
    return Connection(cluster_.conninfo(node, "postgres")).exec(text).value();
  }
  bool promoted() {
    return sql(1, "SELECT pg_is_in_recovery()") == "f" ||
           sql(2, "SELECT pg_is_in_recovery()") == "f";
  }
  bool writes() {
    return Connection(weir_->conninfo()).exec("INSERT INTO written(v) VALUES ('x')").ok();
  }
  void expect_logged(const std::string& text) {
    expect_soon(text, [&] { return weir_->logged(text); });
  }
  void expect_failover() {
    expect_soon("a standby is promoted", [this] { return promoted() && writes(); });
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
};

// The primary is idle, so it sends nothing unless a standby requests a reply.
TEST_F(SafeFailoverTest, a_primary_that_only_pgweir_has_lost_is_not_replaced) {
  sql(1, "ALTER SYSTEM SET wal_receiver_timeout = '10min'");
  sql(1, "SELECT pg_reload_conf()");
  auto route = std::make_unique<Meddler>(cluster_.port(0));
  start({{"backend_port0", std::to_string(route->port())}});
  route.reset();
  expect_logged("still receives WAL");
  EXPECT_FALSE(promoted());
  EXPECT_NE(console("PROMOTE NODE 1").message.find("primary is alive"), std::string::npos);
  cluster_.kill_hard(0);
  expect_failover();
  expect_soon("the timeouts are restored", [this] {
    return sql(1, "SHOW wal_receiver_timeout") == "10min" &&
           sql(2, "SHOW wal_receiver_timeout") == "1min";
  });
}

TEST_F(SafeFailoverTest, the_probe_of_a_frozen_primary_leaves_the_file_before_it_waits) {
  start({{"health_check_timeout", "3"}});
  cluster_.freeze(0);
  expect_soon("the value is in effect but not in the file", [this] {
    return sql(1, "SELECT setting LIKE '%017' AND NOT EXISTS (SELECT FROM pg_file_settings f WHERE "
                  "f.name = s.name) FROM pg_settings s WHERE name = 'wal_receiver_timeout'") == "t";
  });
  expect_failover();
}

TEST_F(SafeFailoverTest, a_standby_that_had_stopped_streaming_needs_an_operator) {
  start();
  for (const int node : {1, 2}) {
    sql(node, "ALTER SYSTEM SET primary_conninfo = ''");
    sql(node, "SELECT pg_reload_conf()");
  }
  expect_stored("# streaming:\n");
  ASSERT_TRUE(writes());
  cluster_.kill_hard(0);
  expect_logged("had stopped streaming");
  EXPECT_FALSE(promoted());
  const Output refusal = run_pcp(*weir_, {"pcp_promote_node", "-s", "2"});
  EXPECT_NE(refusal.code, 0);
  EXPECT_TRUE(refusal.out.contains("PROMOTE NODE 2 FORCE")) << refusal.out;
  const Answer promotion = console("PROMOTE NODE 2 FORCE");
  EXPECT_TRUE(promotion.ok()) << promotion.text();
  EXPECT_EQ(shown(*weir_, 2, "role"), "primary");
  EXPECT_TRUE(writes());
}

TEST_F(SafeFailoverTest, patroni_is_noticed_before_an_automatic_promotion) {
  start();
  const Connection patroni(cluster_.conninfo(2, "postgres") +
                           " application_name='Patroni heartbeat'");
  cluster_.kill_hard(0);
  expect_logged("automatic promotion is off: Patroni");
  expect_logged(") is down");
  EXPECT_NE(console("PROMOTE NODE 1 FORCE").message.find("patronictl"), std::string::npos);
  EXPECT_FALSE(promoted());
}

TEST_F(SafeFailoverTest, no_client_passes_for_patroni) {
  start();
  std::vector<Connection> clients;
  for (int node = 0; node < kNodes; ++node) {
    clients.emplace_back(cluster_.conninfo(node) + " application_name='Patroni heartbeat'");
    clients.emplace_back(cluster_.conninfo(node, "postgres") + " application_name=patronite-web");
  }
  cluster_.kill_hard(0);
  expect_logged("failover complete");
  EXPECT_TRUE(writes());
  EXPECT_FALSE(weir_->logged("Patroni"));
}

TEST_F(SafeFailoverTest, patroni_is_noticed_before_a_switchover) {
  start();
  const Connection patroni(cluster_.conninfo(0, "postgres") + " application_name=Patroni");
  EXPECT_NE(run_pcp(*weir_, {"pcp_promote_node", "-s", "1"}).out.find("patronictl"),
            std::string::npos);
  EXPECT_FALSE(promoted());
  EXPECT_TRUE(writes());
}

TEST_F(SafeFailoverTest, a_pause_outlasts_a_restart) {
  start();
  EXPECT_EQ(console("SHOW POOL_FAILOVER").value(), "armed");
  EXPECT_EQ(console("PAUSE FAILOVER").tag, "PAUSE");
  const std::size_t before = weir_->log_size();
  restart();
  expect_soon("the primary is seen",
              [&] { return weir_->log().find("is the primary", before) != std::string::npos; });
  EXPECT_EQ(console("SHOW POOL_FAILOVER").value(), "paused");
  cluster_.kill_hard(0);
  expect_logged(") is down");
  EXPECT_FALSE(writes()) << "this waits much longer than promote_delay";
  EXPECT_FALSE(promoted());
  EXPECT_EQ(console("RESUME FAILOVER").tag, "RESUME");
  expect_failover();
}

TEST_F(SafeFailoverTest, a_site_recovers_without_its_old_primary) {
  start({{"promote_startup_delay", "1"}});
  weir_->stop();
  for (int node = 0; node < kNodes; ++node) cluster_.kill_hard(node);
  for (const int node : {1, 2}) cluster_.start(node);
  weir_->launch();
  expect_failover();
}

// No fence was set, because pgweir did not promote.
TEST_F(SafeFailoverTest, a_primary_on_an_earlier_timeline_is_not_used_after_a_restart) {
  start({{"auto_promote", "off"}});
  cluster_.kill_hard(0);
  cluster_.promote(1);
  expect_stored("# primary: 127.0.0.1:" + std::to_string(cluster_.port(1)) + " 2 ");
  weir_->stop();
  cluster_.kill_hard(1);
  cluster_.start(0);
  weir_->launch();
  expect_logged("it lacks the commits of a newer primary");
  EXPECT_FALSE(writes());
  EXPECT_FALSE(console("ATTACH NODE 0").ok());
  EXPECT_TRUE(console("PROMOTE NODE 0 FORCE").ok());
  expect_soon("the operator has accepted the loss", [this] { return writes(); });
}

TEST(SafeFailoverStart, the_defaults_are_reported_and_the_state_is_persistent) {
  Pgweir weir(Cluster::shared(), {{"auto_promote", ""}, {"work_dir", ""}, {"promote_delay", "1h"}},
              Pgweir::Unstarted{});
  SpawnOptions how;
  how.environment = {{"STATE_DIRECTORY", weir.folder() + "/state"}};
  how.argv = {weir.binary(), "--check-config", weir.config_file()};
  const Output checked = run(how);
  EXPECT_EQ(checked.code, 0);
  EXPECT_NE(checked.out.find("warning: auto_promote is not set"), std::string::npos) << checked.out;
  EXPECT_FALSE(std::filesystem::exists(weir.folder() + "/state"));
  weir.launch({}, how);
  const std::string status =
      weir.folder() + "/state/" + std::to_string(weir.port()) + "/pgpool_status";
  expect_soon("the primary is stored",
              [&] { return read_file(status).find("# primary:") != std::string::npos; });
  EXPECT_TRUE(weir.logged("auto_promote is not set"));
  ASSERT_TRUE(weir.wait_ready());
  weir.reload();
  EXPECT_FALSE(weir.logged("needs a restart"));
}

TEST(SafeFailoverStart, a_frozen_pcp_process_is_replaced) {
  Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  enable_pcp(weir);
  weir.start();
  ASSERT_EQ(run_pcp(weir, {"pcp_node_count"}).out, "3\n");
  const pid_t frozen = weir.processes_named("pcp").at(0);
  ::kill(frozen, SIGSTOP);
  expect_soon("it is killed", [&] { return !process_exists(frozen); });
  EXPECT_EQ(run_pcp(weir, {"pcp_node_count"}).out, "3\n");
}

} // namespace
} // namespace weir::test
