// Faults that no client notices yet appear in SHOW WARNINGS, the status, the metrics and doctor.
#include <filesystem>

#include "test/support/etcd_server.h"
#include "test/support/node_fixture.h"
#include "test/support/small_disk.h"

namespace weir::test {
namespace {

class WarningsTest : public NodeFixture {
protected:
  Output command(const std::string& word) const {
    SpawnOptions how;
    how.argv = {weir_->binary(), "-f", weir_->config_file(), word};
    return run(how);
  }
  void expect_warning(const std::string& code, const std::string& text) const {
    expect_metric("warning{code=\"" + code + "\"} 1");
    expect_soon(text, [&] { return console("SHOW WARNINGS").text().find(text) != text.npos; });
    for (const std::string& shown : {http_.get("/api/v1/status"), command("doctor").out})
      EXPECT_NE(shown.find(text), std::string::npos) << shown;
  }
  void expect_no_warning(const std::string& code) const {
    expect_metric("warning{code=\"" + code + "\"} 0");
  }
  void expect_promotion(const std::string& state) const {
    expect_soon("promotion is " + state,
                [&] { return console("SHOW POOL_FAILOVER").rows.at(0).at(0) == state; });
  }
  Settings with_etcd(Settings settings) {
    etcd_.start();
    settings.insert({{"use_watchdog", "on"},
                     {"wd_etcd", "external"},
                     {"wd_etcd_endpoints", "'" + etcd_.url() + "'"},
                     {"hostname0", "'127.0.0.1'"},
                     {"hostname1", "'127.0.0.2'"},
                     {"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"admin_users", "'app'"},
                     {"recovery_user", "'postgres'"}});
    return settings;
  }
  std::unique_ptr<Pgweir> start_member(int id, Settings settings) {
    if (id == 0) settings["http_port"] = http_.number();
    auto member = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    member->add_file("pgpool_node_id", std::to_string(id));
    member->launch();
    EXPECT_TRUE(member->wait_ready()) << member->log();
    return member;
  }
  void TearDown() override { weir_.reset(); } // while etcd runs

  EtcdServer etcd_;
};

TEST_F(WarningsTest, a_pending_restart) {
  start();
  weir_->set("num_init_children", "3");
  EXPECT_NE(command("reload").out.find("need a restart: num_init_children"), std::string::npos);
  expect_warning("restart_pending", "need a restart: num_init_children");
  weir_->set("num_init_children", "2");
  EXPECT_EQ(command("reload").out, "");
  expect_no_warning("restart_pending");
}

TEST_F(WarningsTest, an_outage_without_http_port) {
  start({{"http_port", "0"}});
  cluster_.kill_hard(0);
  expect_soon("the problem", [&] {
    return console("SHOW WARNINGS").text().find("no_primary") != std::string::npos;
  });
}

TEST_F(WarningsTest, a_read_only_primary) {
  start();
  configure(0, "default_transaction_read_only", "on");
  expect_warning("primary_read_only", "has default_transaction_read_only = on");
  EXPECT_EQ(command("doctor").code, 1);
  configure(0, "default_transaction_read_only", "off");
  expect_no_warning("primary_read_only");
}

TEST_F(WarningsTest, a_paused_replay_has_an_all_clear) {
  start();
  sql(1, "SELECT pg_wal_replay_pause()");
  expect_logged("replay is paused on node 1");
  sql(1, "SELECT pg_wal_replay_resume()");
  expect_logged("no longer applies");
}

TEST_F(WarningsTest, a_work_dir_without_write_access) {
  const ScopedFolder folder("state");
  start({{"work_dir", "'" + folder.path() + "'"}});
  std::filesystem::permissions(folder.path(), std::filesystem::perms{0500});
  expect_warning("work_dir_unwritable", "a restart would forget");
  std::filesystem::permissions(folder.path(), std::filesystem::perms{0700});
  expect_no_warning("work_dir_unwritable");
  weir_.reset();
}

TEST_F(WarningsTest, more_problems_than_fit) {
  start();
  Connection admin(weir_->conninfo("app", "pgweir"));
  for (int i = 10; i < 45; ++i) {
    admin.must("DISABLE d" + std::to_string(i));
    admin.must("PAUSE d" + std::to_string(i));
  }
  expect_soon("the last row counts the rest", [&] {
    return admin.exec("SHOW WARNINGS").text().find("more problems are not shown") !=
           std::string::npos;
  });
  EXPECT_EQ(admin.exec("SHOW WARNINGS").rows.size(), 64U);
}

TEST_F(WarningsTest, a_disk_that_fills) {
  const ScopedFolder folder("disk");
  const SmallDisk disk(folder.path("state"));
  if (!disk.mounted()) GTEST_SKIP() << "mounting a tmpfs needs CAP_SYS_ADMIN";
  ASSERT_TRUE(disk.resize(4));
  start({{"work_dir", "'" + folder.path("state") + "'"}});
  expect_warning("disk_low", "MB free");
  write_file(folder.path("state/filler"), std::string(3500 << 10, 'x'));
  expect_warning("disk_full", "has 0 MB free");
  EXPECT_EQ(command("doctor").code, 1);
  ASSERT_TRUE(disk.resize(64));
  expect_no_warning("disk_full");
  weir_.reset();
}

TEST_F(WarningsTest, a_full_etcd_blocks_promotion) {
  weir_ = start_member(0, with_etcd({}));
  expect_promotion("armed");
  const auto alarm = [this](const std::string& action) {
    const char* post = "import sys, urllib.request as r; "
                       "r.build_opener(r.ProxyHandler({})).open(sys.argv[1], sys.argv[2].encode())";
    SpawnOptions how;
    how.argv = {"/usr/bin/python3", "-c", post, etcd_.url() + "/v3/maintenance/alarm",
                R"({"memberID":"1","alarm":"NOSPACE","action":")" + action + "\"}"};
    EXPECT_EQ(run(how).code, 0);
  };
  alarm("ACTIVATE");
  expect_warning("etcd_full", "etcd has reached its space quota");
  expect_promotion("blocked");
  alarm("DEACTIVATE");
  expect_promotion("armed");
}

TEST_F(WarningsTest, a_node_that_only_one_member_has_is_reported_and_gets_no_switchover) {
  Settings settings = with_etcd({});
  weir_ = start_member(0, settings);
  expect_promotion("armed");
  settings.insert({{"backend_hostname2", ""}, {"backend_port2", ""}, {"backend_weight2", ""}});
  const auto other = start_member(1, settings);
  expect_warning("node_lists_differ", "but missing on member 1");
  const Answer refused = console("SWITCHOVER TO 2");
  EXPECT_FALSE(refused.ok());
  EXPECT_EQ(sql(2, "SELECT pg_is_in_recovery()"), "t") << refused.text();
}

// A second process with the same number waits as a member does that was killed and restarted.
TEST_F(WarningsTest, a_member_that_cannot_vote_yet_blocks_promotion) {
  const Settings settings = with_etcd({});
  weir_ = start_member(0, settings);
  auto earlier = start_member(1, settings);
  expect_soon("it is registered", [&] {
    return console("SHOW POOL_WATCHDOG").text().find("STANDBY") != std::string::npos;
  });
  expect_promotion("armed");
  const auto restarted = start_member(1, settings);
  expect_warning("failover_blocked", "member 1 cannot vote");
  earlier.reset();
  expect_promotion("armed");
}

TEST_F(WarningsTest, slow_a_vip_that_no_member_can_set) {
  weir_ = start_member(0, with_etcd({{"delegate_ip", "'127.0.0.77'"},
                                     {"if_up_cmd", "'/bin/false'"},
                                     {"if_down_cmd", "'/bin/true'"}}));
  expect_warning("no_vip_holder", "No member holds the virtual IP 127.0.0.77");
}

} // namespace
} // namespace weir::test
