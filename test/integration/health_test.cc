// Servers that are full, killed, frozen, restarted, or do not like the checker: what pgweir
// believes of them, and that it says why.
#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <sstream>

#include "test/support/load.h"
#include "test/support/shown.h"
#include "test/support/slot_filler.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";
const char* const kStats = "SHOW POOL_HEALTH_CHECK_STATS";

class HealthTest : public testing::Test {
protected:
  static Settings with(const Settings& more) {
    Settings settings{{"health_check_period", "1"},
                      {"health_check_timeout", "2"},
                      {"connect_timeout", "2000"},
                      {"query_wait_timeout", "60"},
                      {"statement_level_load_balance", "on"}};
    for (const auto& [name, value] : more) settings[name] = value;
    return settings;
  }
  pid_t postmaster(int node) const {
    return std::atoi(
        read_file(cluster_.socket_folder() + "/n" + std::to_string(node) + "/postmaster.pid")
            .c_str());
  }
  static bool said(const Pgweir& weir, int node, const std::string& state) {
    std::istringstream lines(weir.log());
    for (std::string line; std::getline(lines, line);) {
      if (line.find("node " + std::to_string(node) + " (") != std::string::npos &&
          line.find(") is " + state) != std::string::npos)
        return true;
    }
    return false;
  }
  static int checks(const Pgweir& weir, int node, const std::string& column) {
    return std::atoi(shown(weir, node, column, kStats).c_str());
  }

  Cluster cluster_;
};

TEST_F(HealthTest, a_full_standby_is_no_dead_one) {
  Pgweir weir(cluster_, with({}));
  Connection early(weir.conninfo());
  ASSERT_TRUE(early.ok()) << early.error();
  expect_soon("reads on node 1", [&] { return weir.node_of(early, kRead) == 1; });
  SlotFiller others(cluster_.conninfo(1));
  expect_soon("it is known to be full", [&] {
    others.fill();
    return shown(weir, 1, "reason") == "all of its connection slots are in use";
  });
  EXPECT_NE(shown(weir, 1, "status"), "down");
  EXPECT_EQ(shown(weir, 1, "pg_status"), "up");
  EXPECT_EQ(shown(weir, 1, "pg_role"), "standby") << "the open check connection goes on";
  for (int i = 0; i < 10; ++i) {
    Connection late(weir.conninfo());
    const Answer answer = late.exec(kRead);
    ASSERT_TRUE(answer.ok()) << answer.text();
  }
  others.release();
  expect_soon("it has room again", [&] { return shown(weir, 1, "reason").empty(); });
  Connection late(weir.conninfo());
  expect_soon("new clients read there", [&] { return weir.node_of(late, kRead) == 1; });
  EXPECT_FALSE(said(weir, 1, "down"));
}

// 53300 too, but only for the one who checks.
TEST_F(HealthTest, a_role_without_a_connection_left_is_no_full_standby) {
  Connection super(cluster_.conninfo(0, "postgres", "postgres"));
  super.must("CREATE ROLE few LOGIN CONNECTION LIMIT 1");
  cluster_.wait_replayed();
  Connection taken(cluster_.conninfo(1, "few"));
  ASSERT_TRUE(taken.ok()) << taken.error();
  Pgweir weir(cluster_, with({{"health_check_user1", "'few'"},
                              {"health_check_password1", "''"},
                              {"backend_weight2", "0"}}));
  expect_soon("it is said", [&] {
    return shown(weir, 1, "reason").find("a CONNECTION LIMIT of its role or database is reached") !=
           std::string::npos;
  });
  Connection client(weir.conninfo());
  expect_soon("node 1 is read", [&] { return weir.node_of(client, kRead) == 1; });
  const int before = checks(weir, 1, "success_count");
  expect_soon("more checks", [&] { return checks(weir, 1, "success_count") > before + 2; });
  EXPECT_FALSE(weir.logged("all of its connection slots are in use"));
}

TEST_F(HealthTest, a_killed_postmaster_is_told_with_its_evidence) {
  Pgweir weir(cluster_,
              with({{"health_check_max_retries", "2"}, {"health_check_retry_delay", "1"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  cluster_.kill_postmaster(2);
  for (int i = 0; i < 50; ++i) {
    const Answer answer = client.exec(kRead);
    ASSERT_TRUE(answer.ok()) << answer.text();
  }
  expect_soon("node 2 is down", [&] { return is_down(weir, 2); });
  // A server process may outlive its postmaster for some milliseconds: what is seen till then does
  // not count against the node, but is a try.
  const bool lingered =
      weir.logged("is suspect: it refuses new connections, but still responds on an existing one");
  EXPECT_TRUE(lingered || weir.logged("is suspect: 1 of 3 checks refused in 0.")) << weir.log();
  EXPECT_TRUE(weir.logged("is down: 3 of 3 checks refused in "));
  EXPECT_NE(shown(weir, 2, "reason").find("3 of 3 checks refused"), std::string::npos);
  EXPECT_EQ(checks(weir, 2, "max_retry_count"), lingered ? 3 : 2);
  EXPECT_GE(checks(weir, 2, "fail_count"), 1);
  EXPECT_NE(shown(weir, 2, "last_failed_health_check", kStats), "");
  const int so_far = checks(weir, 2, "fail_count");
  expect_soon("it goes on being checked", [&] { return checks(weir, 2, "fail_count") > so_far; });
  EXPECT_EQ(checks(weir, 1, "fail_count"), 0);
  EXPECT_GT(checks(weir, 1, "success_count"), 0);
}

TEST_F(HealthTest, a_frozen_postmaster_beside_live_connections_is_no_verdict) {
  Pgweir weir(cluster_, with({}));
  Connection client(weir.conninfo());
  client.must("INSERT INTO written(v) VALUES ('before')");
  const pid_t frozen = postmaster(0);
  ASSERT_GT(frozen, 0);
  ::kill(frozen, SIGSTOP);
  expect_soon("it is in doubt", [&] {
    return weir.logged("it refuses new connections, but still responds on an existing one");
  });
  const int tries = checks(weir, 0, "retry_count");
  client.must("INSERT INTO written(v) VALUES ('meanwhile')");
  expect_soon("it is tried again", [&] { return checks(weir, 0, "retry_count") >= tries + 3; });
  EXPECT_FALSE(is_down(weir, 0));
  client.must("INSERT INTO written(v) VALUES ('still')");
  ::kill(frozen, SIGCONT);
  expect_soon("it is well", [&] { return shown(weir, 0, "reason").empty(); });
  EXPECT_FALSE(said(weir, 0, "down"));
  EXPECT_FALSE(weir.logged("there is no primary any more"));
}

// An overloaded machine looks like that.
TEST_F(HealthTest, all_in_doubt_at_once_are_read_over_live_connections) {
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster_, with({{"pool_mode", mode}, {"num_init_children", "1"}}));
    Connection client(weir.conninfo());
    ASSERT_TRUE(weir.reaches_standby(client, kRead));
    std::vector<pid_t> frozen;
    for (int node = 0; node < kNodes; ++node) frozen.push_back(postmaster(node));
    for (const pid_t pid : frozen) ::kill(pid, SIGSTOP);
    for (int node = 0; node < kNodes; ++node)
      expect_soon("it is in doubt", [&] { return said(weir, node, "suspect"); });
    for (int i = 0; i < 20; ++i) {
      EXPECT_GT(weir.node_of(client, kRead), 0) << mode;
      ASSERT_TRUE(client.ok()) << client.error();
    }
    const int tries = checks(weir, 0, "retry_count");
    expect_soon("it goes on being tried",
                [&] { return checks(weir, 0, "retry_count") >= tries + 4; });
    EXPECT_GT(weir.node_of(client, kRead), 0) << mode;
    for (const pid_t pid : frozen) ::kill(pid, SIGCONT);
    for (int node = 0; node < kNodes; ++node)
      expect_soon("it is well", [&] { return shown(weir, node, "reason").empty(); });
    EXPECT_FALSE(weir.logged("no node is usable"));
  }
}

TEST_F(HealthTest, terminated_backends_are_no_dead_server) {
  Pgweir weir(cluster_, with({}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  for (int round = 0; round < 5; ++round) {
    for (int node = 0; node < kNodes; ++node) {
      Connection super(cluster_.conninfo(node, "postgres", "postgres"));
      super.must(
          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
    }
    std::array<int, kNodes> before{};
    for (int node = 0; node < kNodes; ++node)
      before.at(static_cast<std::size_t>(node)) = checks(weir, node, "success_count");
    for (int node = 0; node < kNodes; ++node)
      expect_soon("it was checked since", [&] {
        return checks(weir, node, "success_count") > before.at(static_cast<std::size_t>(node));
      });
    const Answer answer = client.exec(kRead);
    ASSERT_TRUE(answer.ok()) << answer.text();
  }
  for (int node = 0; node < kNodes; ++node)
    EXPECT_FALSE(said(weir, node, "down") || said(weir, node, "suspect")) << node;
  EXPECT_FALSE(weir.logged("there is no primary any more"));
}

TEST_F(HealthTest, a_terminated_check_is_no_shutdown) {
  const Pgweir weir(cluster_,
                    with({{"failover_on_backend_shutdown", "on"}, {"health_check_timeout", "60"}}));
  Connection locker(cluster_.conninfo(0, "postgres"));
  Connection super(cluster_.conninfo(0, "postgres", "postgres"));
  locker.must("BEGIN; DROP VIEW pg_stat_replication");
  // The check waits on its kept connection, then on a new one, and then on another.
  std::string pids = "0";
  for (int connection = 0; connection < 3; ++connection) {
    super.must("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid IN (" + pids +
               ")");
    std::string pid;
    ASSERT_TRUE(expect_soon("a check waits", [&] {
      pid = super.value(
          "SELECT coalesce(min(pid), 0) FROM pg_locks WHERE NOT granted AND pid NOT IN (" + pids +
          ")");
      return pid != "0";
    }));
    pids += "," + pid;
  }
  locker.must("ROLLBACK");
  expect_soon("it is well", [&] { return shown(weir, 0, "reason").empty(); });
  EXPECT_FALSE(said(weir, 0, "down"));
}

TEST_F(HealthTest, a_restart_is_waited_for) {
  Pgweir weir(cluster_, with({{"health_check_max_retries", "30"}}));
  Connection client(weir.conninfo());
  client.must("INSERT INTO written(v) VALUES ('before')");
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  for (const int node : {1, 0}) {
    cluster_.stop(node);
    cluster_.start(node);
    expect_soon("it is well", [&] {
      return shown(weir, node, "reason").empty() && shown(weir, node, "pg_status") == "up";
    });
    EXPECT_FALSE(said(weir, node, "down"));
  }
  client.must("INSERT INTO written(v) VALUES ('after')");
}

TEST_F(HealthTest, a_checker_who_is_not_let_in_condemns_nobody) {
  Pgweir weir(cluster_, with({{"health_check_user1", "'weir_scram'"},
                              {"health_check_password1", "'wrong'"}}));
  expect_soon("it is said",
              [&] { return shown(weir, 1, "reason").find("the health check cannot log in") == 0; });
  Connection client(weir.conninfo());
  expect_soon("node 1 is read", [&] { return weir.node_of(client, kRead) == 1; });
  EXPECT_EQ(shown(weir, 2, "reason"), "");
  const int before = checks(weir, 1, "success_count");
  expect_soon("more checks", [&] { return checks(weir, 1, "success_count") > before + 2; });
  const std::string log = weir.log();
  const std::size_t first = log.find("the health check cannot log in");
  ASSERT_NE(first, std::string::npos);
  EXPECT_EQ(log.find("the health check cannot log in", first + 1), std::string::npos)
      << "once is enough";
}

TEST_F(HealthTest, who_comes_back_must_be_well_for_a_while) {
  Pgweir weir(cluster_, with({{"health_check_rise", "1000"}}));
  cluster_.stop(1);
  expect_soon("node 1 is down", [&] { return is_down(weir, 1); });
  cluster_.start(1);
  expect_soon("it is seen", [&] {
    return shown(weir, 1, "reason")
               .find("it responds again: 1 of 1000 required checks succeeded") == 0;
  });
  EXPECT_TRUE(is_down(weir, 1));
  EXPECT_EQ(shown(weir, 1, "pg_status"), "up");
  weir.set("health_check_rise", "1");
  weir.reload();
  expect_soon("it is used again", [&] { return !is_down(weir, 1); });
}

TEST_F(HealthTest, a_node_that_may_not_be_failed_over_is_in_quarantine) {
  Pgweir weir(cluster_, with({{"backend_flag2", "'DISALLOW_TO_FAILOVER'"}}));
  cluster_.kill_hard(2);
  expect_soon("quarantine", [&] { return shown(weir, 2, "status") == "quarantine"; });
  cluster_.start(2);
  expect_soon("it is back", [&] {
    return shown(weir, 2, "status") == "up" || shown(weir, 2, "status") == "waiting";
  });
}

} // namespace
} // namespace weir::test
