// Three pgweirs that act as one through their own etcd, all on this machine: one leader, failures
// that count when they are agreed, one promotion, and what operators do known everywhere.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "test/support/pcp_operator.h"
#include "test/support/shown.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

constexpr std::chrono::seconds kLong{90};

class WatchdogTest : public testing::Test {
public:
  void SetUp() override {
    if (std::system(
            "command -v etcd >/dev/null 2>&1 || command -v /usr/bin/etcd >/dev/null 2>&1") != 0)
      GTEST_SKIP() << "etcd is not installed";
  }
  void make(Settings more = {}) {
    Settings settings{{"use_watchdog", "on"},          {"admin_users", "'app'"},
                      {"auto_promote", "on"},          {"synchronous_mode", "off"},
                      {"recovery_user", "'postgres'"}, {"health_check_timeout", "3"},
                      {"query_wait_timeout", "60"}};
    for (int id = 0; id < 3; ++id) {
      const std::string n = std::to_string(id);
      settings["hostname" + n] = "'127.0.0.1'";
      settings["wd_port" + n] = std::to_string(port_pair());
    }
    settings.merge(more);
    settings_ = settings;
    for (std::size_t id = 0; id < 3; ++id) weirs_[id] = launched(static_cast<int>(id));
    for (auto& weir : weirs_) ASSERT_TRUE(weir->wait_ready());
    expect_soon(
        "one leads", [this] { return leader() >= 0; }, kLong);
    expect_soon(
        "all take writes", [this] { return writes(0) && writes(1) && writes(2); }, kLong);
    // Two etcds serve all three members, while a slow third may still have to begin again.
    for (auto& weir : weirs_) {
      expect_soon(
          "each etcd has joined", [&] { return weir->logged("the local etcd has a quorum"); },
          kLong);
    }
  }
  std::unique_ptr<Pgweir> launched(int id) const {
    auto weir = std::make_unique<Pgweir>(cluster_, settings_, Pgweir::Unstarted{});
    weir->add_file("pgpool_node_id", std::to_string(id) + "\n");
    enable_pcp(*weir);
    weir->launch();
    return weir;
  }
  // The states of all pgweirs, as one of them tells them.
  static std::string states(const Pgweir& weir) {
    std::string all;
    Connection client(weir.conninfo());
    const Answer answer = client.exec("SHOW POOL_WATCHDOG");
    const auto at =
        std::find(answer.columns.begin(), answer.columns.end(), "state") - answer.columns.begin();
    for (const Row& row : answer.rows)
      all += row.at(static_cast<std::size_t>(at)).value_or("") + " ";
    return all;
  }
  bool leads(std::size_t id) const {
    const std::string log = weirs_[id]->log();
    const std::size_t last = log.rfind(" and is now ");
    return last != std::string::npos && last == log.rfind(" and is now the leader");
  }
  int leader() const {
    for (std::size_t id = 0; id < 3; ++id)
      if (weirs_[id] != nullptr && leads(id)) return static_cast<int>(id);
    return -1;
  }
  bool writes(std::size_t id) const {
    Connection client(weirs_[id]->conninfo());
    return client.exec("CREATE TEMP TABLE t (i int)").ok();
  }
  std::string everywhere(int node, const std::string& column) const {
    std::string all;
    for (const auto& weir : weirs_)
      if (weir != nullptr && weir->pid() > 0) all += shown(*weir, node, column) + " ";
    return all;
  }
  int decisions(std::size_t id, const std::string& what) const {
    int count = 0;
    const std::string log = weirs_[id]->log();
    for (std::size_t at = 0; (at = log.find(": " + what, at)) != std::string::npos; ++at) ++count;
    return count;
  }

  Cluster cluster_;
  Settings settings_;
  std::array<std::unique_ptr<Pgweir>, 3> weirs_;
};

TEST_F(WatchdogTest, a_drain_applies_to_all_members_including_one_that_was_away) {
  make({{"promote_delay", "100"}});
  const auto console = [this](std::size_t id, const std::string& command) {
    return Connection(weirs_[id]->conninfo("app", "pgweir")).exec(command);
  };
  Connection open(weirs_[1]->conninfo());
  open.must("BEGIN; INSERT INTO written(v) VALUES ('open')");
  const std::string late = console(0, "DRAIN NODE 0 TIMEOUT 3").message;
  EXPECT_NE(late.find("clients of member 1 are still using it"), std::string::npos) << late;
  open.must("COMMIT");
  ASSERT_TRUE(console(0, "DRAIN NODE 0").ok());
  EXPECT_EQ(everywhere(0, "status"), "drained drained drained ");

  cluster_.stop(0);
  expect_soon("the members agree that it is down",
              [this] { return decisions(0, "treat node 0 as down") > 0; });
  weirs_[2]->stop();
  cluster_.start(0);
  ASSERT_TRUE(console(1, "ATTACH NODE 0").ok());
  weirs_[2]->launch();
  ASSERT_TRUE(weirs_[2]->wait_ready());
  expect_soon(
      "all take writes", [this] { return writes(0) && writes(1) && writes(2); }, kLong);
  EXPECT_EQ(everywhere(0, "role"), "primary primary primary ");
}

TEST_F(WatchdogTest, a_standby_promoted_by_mistake_is_detached_everywhere) {
  make();
  cluster_.promote(1);
  ASSERT_TRUE(expect_soon("all detach it",
                          [this] { return everywhere(1, "status") == "down down down "; }));
  EXPECT_EQ(everywhere(0, "role"), "primary primary primary ");
  const Pgweir& follower = *weirs_.at(static_cast<std::size_t>(leader() + 1) % 3);
  EXPECT_NE(run_pcp(follower, {"pcp_promote_node", "1"}).code, 0);
  Connection(follower.conninfo("app", "pgweir")).must("PROMOTE NODE 1 FORCE");
  expect_soon("all take the operator's choice",
              [this] { return everywhere(1, "role") == "primary primary primary "; });
}

TEST_F(WatchdogTest, a_check_from_before_a_fence_does_not_lift_it) {
  make();
  const Pgweir& late = *weirs_.at(static_cast<std::size_t>(leader() + 1) % 3);
  const pid_t checker = late.processes_named("health").at(0);
  ::kill(checker, SIGSTOP);
  cluster_.promote(1);
  expect_soon("it is fenced", [&] { return late.logged("requested by the watchdog cluster"); });
  ::kill(checker, SIGCONT);
  expect_soon("it is checked", [&] { return late.logged("it is writable, but another node"); });
  EXPECT_EQ(shown(late, 1, "status"), "down");
  EXPECT_FALSE(late.logged("is attached"));
}

TEST_F(WatchdogTest, what_one_is_told_all_do) {
  make();
  Connection console(weirs_[1]->conninfo("app", "pgweir"));
  ASSERT_TRUE(console.exec("DETACH NODE 2").ok()) << console.error();
  expect_soon("detached everywhere",
              [this] { return everywhere(2, "status") == "down down down "; });
  Connection another(weirs_[2]->conninfo("app", "pgweir"));
  ASSERT_TRUE(another.exec("ATTACH NODE 2").ok()) << another.error();
  expect_soon("attached everywhere",
              [this] { return everywhere(2, "status").find("down") == std::string::npos; });
}

TEST_F(WatchdogTest, commands_work_from_any_member) {
  make();
  const Pgweir& follower = *weirs_[static_cast<std::size_t>(leader() + 1) % 3];
  Connection console(follower.conninfo("app", "pgweir"));
  console.must("PAUSE FAILOVER");
  expect_soon("all are paused", [this] {
    return std::ranges::all_of(weirs_, [](const auto& weir) {
      return shown(*weir, 0, "automatic_promotion", "SHOW POOL_FAILOVER") == "paused";
    });
  });
  console.must("SWITCHOVER TO 2");
  expect_soon("all follow", [this] { return everywhere(2, "role") == "primary primary primary "; });

  EXPECT_EQ(run_pcp(follower, {"pcp_reload_config", "-s", "cluster"}).code, 0);
  for (const auto& weir : weirs_)
    expect_soon("it reloads", [&] { return weir->logged("reload: done"); });
  EXPECT_EQ(run_pcp(follower, {"pcp_stop_pgpool", "-s", "cluster", "-m", "fast"}).code, 0);
  for (const auto& weir : weirs_) EXPECT_EQ(weir->wait_end(), 0);
}

// Clients write through all three while the primary dies: one promotion, and no row is lost.
TEST_F(WatchdogTest, a_lost_primary_is_replaced_once) {
  {
    Connection server(cluster_.conninfo(0, "postgres", "app"));
    ASSERT_TRUE(
        server.exec("CREATE TABLE agreed_rows (id text); ALTER TABLE agreed_rows OWNER TO app")
            .ok());
  }
  cluster_.wait_replayed();
  make();
  Writers first(weirs_[0]->conninfo(), "agreed_rows", 2);
  Writers second(weirs_[1]->conninfo(), "agreed_rows", 2);
  Writers third(weirs_[2]->conninfo(), "agreed_rows", 2);
  first.expect_progress("the start");
  cluster_.kill_hard(0);
  expect_soon(
      "a new primary everywhere",
      [this] {
        const std::string roles = everywhere(1, "role") + everywhere(2, "role");
        return roles == "primary primary primary standby standby standby " ||
               roles == "standby standby standby primary primary primary ";
      },
      kLong);
  for (Writers* writers : {&first, &second, &third}) writers->expect_progress("the failover");
  for (Writers* writers : {&first, &second, &third}) writers->stop();
  int promotions = 0;
  for (std::size_t id = 0; id < 3; ++id) {
    const std::string log = weirs_[id]->log();
    if (log.find("promoting node") != std::string::npos) ++promotions;
    EXPECT_EQ(decisions(id, "promote node"), 1);
  }
  EXPECT_EQ(promotions, 1);
  std::printf("writes stopped for %d ms\n", static_cast<int>(first.longest_pause().count()));
}

TEST_F(WatchdogTest, a_leader_that_stops_hands_over) {
  make();
  const auto led = static_cast<std::size_t>(leader());
  weirs_[led]->stop();
  EXPECT_TRUE(weirs_[led]->logged("was the leader and is now leaving"));
  weirs_[led].reset();
  expect_soon(
      "another leads", [this] { return leader() >= 0; }, kLong);
  for (std::size_t id = 0; id < 3; ++id)
    if (weirs_[id] != nullptr) {
      EXPECT_TRUE(writes(id));
    }
}

// One more is added by a reload of each, and nobody stops for that.
TEST_F(WatchdogTest, the_list_changes) {
  make();
  expect_soon(
      "all are there",
      [this] {
        return states(*weirs_[2]).find("LEADER") != std::string::npos &&
               states(*weirs_[2]).size() == std::string("LEADER STANDBY STANDBY ").size();
      },
      kLong);
  const std::string port = std::to_string(port_pair());
  settings_.insert({{"hostname3", "'127.0.0.1'"}, {"wd_port3", port}});
  for (const auto& weir : weirs_) {
    weir->set("hostname3", "'127.0.0.1'");
    weir->set("wd_port3", port);
    weir->reload();
    expect_soon(
        "it knows the new one", [&] { return states(*weir).find("DEAD") != std::string::npos; },
        kLong);
    expect_soon(
        "it takes writes",
        [&] {
          Connection client(weir->conninfo());
          return client.exec("CREATE TEMP TABLE t (i int)").ok();
        },
        kLong);
  }
  const auto fourth = launched(3);
  ASSERT_TRUE(fourth->wait_ready());
  for (const Pgweir* weir : std::initializer_list<const Pgweir*>{weirs_[0].get(), weirs_[1].get(),
                                                                 weirs_[2].get(), fourth.get()}) {
    EXPECT_TRUE(expect_soon(
        "one leads three",
        [&] {
          return states(*weir).size() == std::string("LEADER STANDBY STANDBY STANDBY ").size() &&
                 states(*weir).find("LEADER") != std::string::npos;
        },
        kLong))
        << states(*weir);
  }
  // Nobody can be taken off its own list.
  weirs_[0]->set("hostname0", "''");
  weirs_[0]->reload(1);
  expect_soon("that is refused",
              [this] { return weirs_[0]->logged("stop it before you remove it"); });
}

// The other two machines stand still: nobody can tell what they are up to.
TEST_F(WatchdogTest, who_is_left_alone_takes_no_writes) {
  make();
  std::vector<pid_t> others;
  for (std::size_t id = 1; id < 3; ++id)
    for (const pid_t pid : process_tree(weirs_[id]->pid())) others.push_back(pid);
  const auto signal_others = [&others](int number) {
    for (const pid_t pid : others) ::kill(pid, number);
  };
  Connection open(weirs_[0]->conninfo());
  open.must("BEGIN");
  open.must("INSERT INTO written(v) VALUES ('alone')");
  const std::size_t before = weirs_[0]->log_size();
  signal_others(SIGSTOP);
  expect_soon("it notices",
              [&] { return weirs_[0]->log().find("has no contact", before) != std::string::npos; });
  EXPECT_FALSE(open.exec("COMMIT").ok());
  EXPECT_FALSE(open.ok());
  EXPECT_EQ(
      Connection(cluster_.conninfo(0)).value("SELECT count(*) FROM written WHERE v = 'alone'"),
      "0");
  Connection client(weirs_[0]->conninfo());
  expect_soon(
      "writes are refused",
      [&] { return client.exec("CREATE TEMP TABLE gone (i int)").sqlstate == "25006"; }, kLong);
  EXPECT_EQ(client.exec("SELECT 1").value(), "1");
  signal_others(SIGCONT);
  expect_soon(
      "and taken again", [&] { return writes(0); }, kLong);
}

TEST_F(WatchdogTest, a_switchover_waits_for_transactions_of_the_others) {
  make();
  const auto led = static_cast<std::size_t>(leader());
  const Pgweir& other = *weirs_[(led + 1) % 3];
  Connection slow(other.conninfo());
  slow.must("BEGIN");
  slow.must("INSERT INTO written(v) VALUES ('slow')");
  Connection console(weirs_[led]->conninfo("app", "pgweir"));
  EXPECT_NE(console.exec("SWITCHOVER TO 1 TIMEOUT 3").message.find("the switchover is canceled"),
            std::string::npos);
  expect_soon("all is as before", [this] {
    return writes(0) && writes(1) && writes(2) &&
           everywhere(1, "status").find("down") == std::string::npos;
  });
  auto change = std::async(std::launch::async,
                           [&] { return console.exec("SWITCHOVER TO 2 TIMEOUT 60").tag; });
  expect_soon("it is decided", [&] { return other.logged(": switch over to node 2"); });
  EXPECT_EQ(slow.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(change.get(), "SWITCHOVER");
  EXPECT_EQ(Connection(cluster_.conninfo(2)).value("SELECT count(*) FROM written WHERE v = 'slow'"),
            "1");
}

TEST_F(WatchdogTest, a_frozen_parent_stands_in_nobodys_way) {
  make();
  const auto led = static_cast<std::size_t>(leader());
  weirs_[led]->signal(SIGSTOP);
  cluster_.kill_hard(0);
  expect_soon(
      "the others fail over", [&] { return writes((led + 1) % 3); }, kLong);
  weirs_[led]->signal(SIGCONT);
  expect_soon(
      "it comes back", [&] { return writes(led); }, kLong);
}

TEST_F(WatchdogTest, all_of_etcd_loses_its_data) {
  make({{"wd_etcd_directory", "'store'"}});
  Connection console(weirs_[0]->conninfo("app", "pgweir"));
  console.must("DETACH NODE 2");
  expect_soon("detached everywhere",
              [this] { return everywhere(2, "status") == "down down down "; });
  std::vector<pid_t> members;
  for (const auto& weir : weirs_) {
    expect_soon("its etcd has started",
                [&] { return std::filesystem::exists(weir->folder() + "/store/data/member"); });
    for (const pid_t pid : process_tree(weir->pid())) {
      if (read_file("/proc/" + std::to_string(pid) + "/comm") == "etcd\n") members.push_back(pid);
    }
    std::filesystem::rename(weir->folder() + "/store/data", weir->folder() + "/lost");
  }
  ASSERT_EQ(members.size(), 3U);
  for (const pid_t pid : members) ::kill(pid, SIGKILL);
  console.must("DETACH NODE 1");
  expect_soon(
      "they agree again",
      [this] {
        return everywhere(1, "status") == "down down down " && writes(0) && writes(1) && writes(2);
      },
      kLong);
  EXPECT_EQ(everywhere(2, "status"), "down down down ");
}

TEST_F(WatchdogTest, a_switchover_whose_leader_dies_is_undone) {
  make({{"log_min_messages", "info"}});
  const auto led = static_cast<std::size_t>(leader());
  Connection(cluster_.conninfo(1, "postgres")).must("SELECT pg_wal_replay_pause()");
  auto change = std::async(std::launch::async, [&] {
    Connection(weirs_[led]->conninfo("app", "pgweir")).exec("SWITCHOVER TO 1 TIMEOUT 60");
  });
  expect_soon("the primary is closed", [&] {
    return weirs_[led]->logged("switchover to node 1: waiting for the standby to replay");
  });
  for (const pid_t pid : process_tree(weirs_[led]->pid())) ::kill(pid, SIGKILL);
  weirs_[led]->wait_end();
  expect_soon(
      "the others write again", [&] { return writes((led + 1) % 3) && writes((led + 2) % 3); },
      kLong);
  weirs_[led]->launch();
  expect_soon(
      "and so does it", [&] { return writes(led); }, kLong);
}

} // namespace
} // namespace weir::test
