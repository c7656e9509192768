// What only administrators may see and do, what the log records of it, and when a withdrawal of
// access takes effect.
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <future>

#include "test/support/ini_fixture.h"
#include "test/support/network.h"
#include "test/support/pcp_operator.h"
#include "test/support/private_names.h"

namespace weir::test {
namespace {

class PrivilegesTest : public testing::Test {
protected:
  void start(Settings settings, const std::string& hba = "host all all all trust\n") {
    settings.insert({{"admin_users", "'postgres'"},
                     {"stats_users", "'app'"},
                     {"pool_mode", "transaction"},
                     {"enable_pool_hba", "on"}});
    weir_.emplace(cluster_, settings, Pgweir::Unstarted{});
    weir_->add_file("pool_hba.conf", hba);
    enable_pcp(*weir_);
    weir_->start();
  }
  Connection console(const std::string& user = "postgres") const {
    return Connection(weir_->conninfo(user, "pgweir"));
  }
  void expect_logged(const std::string& text) const { EXPECT_TRUE(weir_->logged(text)) << text; }

  Cluster& cluster_ = Cluster::shared();
  std::optional<Pgweir> weir_;
};

TEST_F(PrivilegesTest, a_client_admitted_during_pause_is_checked_before_its_first_statement) {
  Connection server(cluster_.conninfo(0, "postgres"));
  server.must("DROP ROLE IF EXISTS paused_role; CREATE ROLE paused_role LOGIN");
  cluster_.wait_replayed();
  start({{"num_init_children", "1"}, {"login_cache_ttl", "0"}});
  Connection(weir_->conninfo()).must("SELECT 1");
  // This transaction keeps PAUSE from closing the role's server connection.
  Connection first(weir_->conninfo("paused_role"));
  first.must("BEGIN; SELECT txid_current()");
  server.must("ALTER ROLE paused_role NOLOGIN");
  Connection pausing = console();
  auto pause = std::async(std::launch::async, [&] { return pausing.exec("PAUSE"); });
  expect_soon("the pause", [&] { return console().exec("SHOW STATE").rows.at(1).at(1) == "yes"; });

  Connection refused(weir_->conninfo("paused_role"));
  Connection allowed(weir_->conninfo());
  EXPECT_TRUE(refused.ok()) << refused.error();
  EXPECT_TRUE(allowed.exec("SHOW POOL_NODES").ok());
  auto waiting = std::async(std::launch::async, [&] { return allowed.exec("SELECT 2"); });
  expect_soon("the idle client is suspended", [&] {
    const Answer child = console().exec("SHOW POOL_PROCESSES");
    const auto column = std::ranges::find(child.columns, "asleep") - child.columns.begin();
    return child.rows.at(0).at(static_cast<std::size_t>(column)) != "0";
  });
  console().must("RESUME");
  pause.get();
  first.must("COMMIT");

  EXPECT_EQ(waiting.get().value(), "2");
  const Answer answer = refused.exec("SELECT txid_current()");
  EXPECT_TRUE(contains(answer.message + refused.error(), "not permitted to log in"))
      << answer.text();
  first.must("SELECT txid_current()");
  weir_->stop();
  server.must("DROP ROLE paused_role");
}

TEST_F(PrivilegesTest, only_administrators_reduce_logging) {
  start({{"log_client_messages", "on"}, {"log_backend_messages", "terse"}});
  Connection client(weir_->conninfo());
  Connection administrator(weir_->conninfo("postgres"));
  for (const std::string setting :
       {"log_per_node_statement = off", "log_client_messages = off", "log_backend_messages = none",
        "log_min_messages = panic", "log_error_verbosity = terse"}) {
    EXPECT_EQ(client.exec("PGPOOL SET " + setting).sqlstate, "42501") << setting;
    administrator.must("PGPOOL SET " + setting);
  }
  client.must("PGPOOL SET log_backend_messages = verbose");
  client.must("PGPOOL RESET log_backend_messages");
  client.must("PGPOOL SET client_min_messages = error");

  // This reduces nothing yet.
  client.must("PGPOOL SET log_statement = off");
  weir_->set("log_statement", "on");
  weir_->reload();
  client.must("SELECT 'of the client'");
  administrator.must("SELECT 'of the administrator'");
  EXPECT_EQ(client.value("PGPOOL SHOW log_statement"), "on");
  expect_logged("of the client");
  EXPECT_FALSE(weir_->logged("of the administrator"));
}

TEST_F(PrivilegesTest, only_administrators_see_commands_and_the_log_has_no_secret) {
  start({{"failover_command", "'PGPASSWORD=hunter1 true'"},
         {"arping_cmd", "'TOKEN=hunter2 true'"},
         {"auth_query", "'SELECT hunter3($1)'"}});
  Connection client(weir_->conninfo());
  Connection administrator(weir_->conninfo("postgres"));
  for (const char* show : {"SHOW POOL_STATUS", "PGPOOL SHOW ALL", "PGPOOL SHOW watchdog",
                           "PGPOOL SHOW failover_command"}) {
    EXPECT_FALSE(contains(client.exec(show).text(), "hunter")) << show;
    EXPECT_TRUE(contains(administrator.exec(show).text(), "hunter")) << show;
  }
  EXPECT_EQ(client.value("PGPOOL SHOW failover_command"), "*****");
  EXPECT_EQ(client.value("PGPOOL SHOW failback_command"), "");
  for (const char* show : {"SHOW POOL_STATUS", "SHOW CONFIG"}) {
    EXPECT_TRUE(contains(console("app").exec(show).text(), "*****")) << show;
    EXPECT_FALSE(contains(console("app").exec(show).text(), "hunter")) << show;
    EXPECT_TRUE(contains(console().exec(show).text(), "hunter")) << show;
  }

  weir_->set("failover_command", "'PGPASSWORD=hunter4 true'");
  weir_->set("arping_cmd", "'TOKEN=hunter5 true'");
  weir_->reload();
  console().must("SET auth_query = 'SELECT hunter6($1)'");
  console().must("DETACH NODE 2");
  expect_soon("the command", [&] { return weir_->logged("finished with exit code 0"); });
  client.exec("CREATE USER MAPPING FOR app SERVER none OPTIONS (\"password\" 'hunter7')");
  client.must("SELECT 'host=h password=hunter8'; SELECT 'next statement'");
  expect_logged("reload: failover_command");
  expect_logged("next statement");
  EXPECT_FALSE(weir_->logged("hunter")) << weir_->log();
}

TEST_F(PrivilegesTest, actions_are_logged_with_the_user_and_address) {
  start({});
  for (const std::string command : {"PAUSE FAILOVER", "DISABLE app", "ATTACH NODE 1",
                                    "SET USER app = 'pool_size=3'", "RELOAD"}) {
    console().exec(command);
    expect_logged("on the console runs: " + command);
  }
  expect_logged("DISABLE 'app' command issued by postgres at 127.0.0.1 port ");
  console("app").exec("ENABLE app");
  expect_logged("on the console may not run: ENABLE app");
  run_pcp(*weir_, {"pcp_detach_node", "-n", "2"});
  expect_logged("op at [local] over PCP runs: pcp_detach_node -n 2");
}

TEST_F(PrivilegesTest, a_reload_returns_when_the_children_have_applied_it) {
  start({{"num_init_children", "1"}});
  const pid_t child = weir_->processes_named("child").at(0);
  const auto expect_wait = [&](const std::function<void()>& reload, const std::string& size) {
    weir_->set("min_pool_size", size);
    ::kill(child, SIGSTOP);
    auto returned = std::async(std::launch::async, reload);
    expect_soon("the parent", [&] { return weir_->logged("min_pool_size changed to \"" + size); });
    EXPECT_EQ(returned.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
    ::kill(child, SIGCONT);
  };
  SpawnOptions command;
  command.argv = {weir_->binary(), "-f", weir_->config_file(), "reload"};
  expect_wait([&] { run(command); }, "1");
  expect_wait([&] { run_pcp(*weir_, {"pcp_reload_config"}); }, "2");

  // A child that stays stuck delays the reload only for a while, and then admits no one by the old
  // rules.
  weir_->add_file("pool_hba.conf", "host all all all reject\n");
  ::kill(child, SIGSTOP);
  weir_->reload();
  expect_logged("have not applied the reload within 5 s: " + std::to_string(child));
  ::kill(child, SIGCONT);
  EXPECT_FALSE(Connection(weir_->conninfo()).ok());
}

TEST_F(PrivilegesTest, host_names_of_hba_rules_are_resolved_again) {
  if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  // The servers are outside this network. The console needs none.
  PrivateNames names;
  names.set_hosts("127.0.0.1 localhost client.test\n");
  Pgweir weir(cluster_,
              {{"admin_users", "'postgres'"},
               {"enable_pool_hba", "on"},
               {"dns_max_ttl", "1"},
               {"num_init_children", "1"},
               {"auto_promote", "off"}},
              Pgweir::Unstarted{});
  weir.add_file("pool_hba.conf", "host all all client.test trust\n");
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  const auto admitted = [&] { return Connection(weir.conninfo("postgres", "pgweir")).ok(); };
  EXPECT_TRUE(admitted());
  names.set_hosts("127.0.0.1 localhost\n127.0.0.9 client.test\n");
  expect_soon("the old address is refused", [&] { return !admitted(); });
  names.set_hosts("127.0.0.1 localhost client.test\n");
  expect_soon("the new address is admitted", admitted);
  names.set_hosts("127.0.0.1 localhost\n");
  expect_soon("a failed lookup", [&] { return weir.logged("its last addresses stay in use"); });
  EXPECT_TRUE(admitted());
}

} // namespace
} // namespace weir::test
