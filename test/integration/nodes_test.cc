// What operators do with nodes: detach and attach under load, maintenance over a restart, nodes
// that change with a reload.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "test/support/load.h"
#include "test/support/raw_client.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";

class NodesTest : public testing::Test {
protected:
  static Settings with(const Settings& more) {
    Settings settings{{"admin_users", "'postgres'"},
                      {"health_check_period", "1"},
                      {"statement_level_load_balance", "on"},
                      {"query_wait_timeout", "60"}};
    for (const auto& [name, value] : more) settings[name] = value;
    return settings;
  }
  static std::string admin(const Pgweir& weir) { return weir.conninfo("postgres", "pgweir"); }
};

TEST_F(NodesTest, nobody_is_dropped_when_a_node_comes_and_goes) {
  Cluster& cluster = Cluster::shared();
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster, with({{"pool_mode", mode}, {"log_per_node_statement", "off"}}));
    Connection console(admin(weir));
    Load load;
    load.statement = kRead;
    load.add(weir.conninfo(), 8);
    expect_soon("all are served", [&] { return load.all_served(20); });
    for (int round = 0; round < 6; ++round) {
      const std::string node = std::to_string(1 + round % 2);
      const Answer detached =
          console.exec("DETACH NODE " + node + (round % 3 == 0 ? " GRACEFULLY" : ""));
      ASSERT_TRUE(detached.ok()) << detached.text();
      EXPECT_EQ(detached.tag, "DETACH");
      EXPECT_EQ(shown(weir, 1 + round % 2, "status"), "down");
      expect_soon("nobody is there",
                  [&] { return shown(weir, 1 + round % 2, "connections") == "0"; });
      const int so_far = load.done(0, 8);
      expect_soon("reads go on", [&] { return load.done(0, 8) > so_far + 50; });
      ASSERT_TRUE(console.exec("ATTACH NODE " + node).ok());
      expect_soon("it is used again",
                  [&] { return shown(weir, 1 + round % 2, "connections") != "0"; });
    }
    load.stop();
    EXPECT_EQ(load.errors(), "") << mode;
  }
}

TEST_F(NodesTest, a_connection_that_becomes_idle_on_a_detached_node_is_closed) {
  Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, with({{"num_init_children", "1"},
                             {"pool_mode", "session"},
                             {"reset_query_list", "'SELECT pg_advisory_xact_lock(1804)'"}}));
  Connection standby(cluster.conninfo(1, "postgres"));
  standby.must("SELECT pg_advisory_lock(1804)");
  {
    Connection client(weir.conninfo());
    expect_soon("a read there", [&] { return weir.node_of(client, kRead) == 1; });
  }
  expect_soon("the blocked reset", [&] {
    return standby.value("SELECT count(*) FROM pg_locks WHERE objid = 1804 AND NOT granted") == "1";
  });
  ASSERT_TRUE(Connection(admin(weir)).exec("DETACH NODE 1").ok());
  expect_soon("the child knows it", [&] { return is_down(weir, 1); });
  standby.must("SELECT pg_advisory_unlock(1804)");
  expect_soon("it is closed", [&] { return shown(weir, 1, "connections") == "0"; });
}

TEST_F(NodesTest, who_was_idle_reads_there_again) {
  Pgweir weir(Cluster::shared(), with({{"pool_mode", "'transaction'"}}));
  Connection console(admin(weir));
  std::vector<std::unique_ptr<Connection>> clients;
  for (int i = 0; i < 20; ++i) clients.push_back(std::make_unique<Connection>(weir.conninfo()));
  const auto on_node = [&](int node) {
    return std::count_if(clients.begin(), clients.end(),
                         [&](const auto& client) { return weir.node_of(*client, kRead) == node; });
  };
  ASSERT_TRUE(console.exec("DETACH NODE 1").ok());
  expect_soon("all read elsewhere", [&] { return on_node(1) == 0; });
  ASSERT_TRUE(console.exec("ATTACH NODE 1").ok());
  expect_soon("some read there again", [&] { return on_node(1) > 0; });
  expect_soon("it is shown so", [&] { return shown(weir, 1, "status") == "up"; });
}

// A standby that is well for all but the application's user.
TEST_F(NodesTest, who_was_refused_reads_there_again) {
  const Cluster cluster;
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster, with({{"pool_mode", mode},
                               {"statement_level_load_balance", "off"},
                               {"num_init_children", "1"},
                               {"connection_life_time", "1"}}));
    Connection super(cluster.conninfo(1, "postgres", "postgres"));
    const std::string file = super.value("SHOW hba_file");
    const std::string usual = read_file(file);
    const auto set_rules = [&](const std::string& rules) {
      std::ofstream(file, std::ios::trunc) << rules;
      super.must("SELECT pg_reload_conf()");
      expect_soon("the rules hold",
                  [&] { return Connection(cluster.conninfo(1)).ok() == (rules == usual); });
    };
    std::vector<std::unique_ptr<Connection>> clients;
    for (int i = 0; i < 10; ++i) clients.push_back(std::make_unique<Connection>(weir.conninfo()));
    const auto on_node = [&](int node) {
      return std::count_if(clients.begin(), clients.end(), [&](const auto& client) {
        return weir.node_of(*client, kRead) == node;
      });
    };
    expect_soon("some read there", [&] { return on_node(1) > 0; });
    set_rules("host all app all reject\n" + usual);
    super.must("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'");
    expect_soon("all read elsewhere", [&] { return on_node(1) == 0; });
    // A session that has lost its connection draws a node again, so all may have left node 1.
    const auto is_said = [&] {
      return weir.logged("node 1 does not accept connections of user \"app\" to database \"app\"");
    };
    expect_soon("it is said", [&] {
      if (is_said()) return true;
      clients.push_back(std::make_unique<Connection>(weir.conninfo()));
      EXPECT_NE(weir.node_of(*clients.back(), kRead), 1);
      return false;
    });
    EXPECT_TRUE(weir.logged("pg_hba.conf rejects connection"));
    EXPECT_EQ(shown(weir, 1, "reason"), "") << "the checks are let in";
    set_rules(usual);
    expect_soon("some read there again", [&] { return on_node(1) > 0; });
    EXPECT_TRUE(
        weir.logged("node 1 accepts connections of user \"app\" to database \"app\" again"));
    const std::string log = weir.log();
    const std::string once = "does not accept connections of user";
    EXPECT_EQ(log.find(once), log.rfind(once)) << "not for every attempt";
  }
}

// Two operators who do not know of each other.
TEST_F(NodesTest, attach_and_detach_at_once) {
  Pgweir weir(Cluster::shared(), with({{"log_per_node_statement", "off"}}));
  Load load;
  load.statement = kRead;
  load.add(weir.conninfo(), 4);
  expect_soon("all are served", [&] { return load.all_served(20); });
  std::atomic<int> at_work{2};
  const auto detach = [&](const std::string& command) {
    Connection console(admin(weir));
    for (int i = 0; i < 50; ++i) {
      const Answer answer = console.exec(command);
      EXPECT_TRUE(answer.ok() || answer.sqlstate == "55000") << answer.text();
    }
    --at_work;
  };
  std::thread at_once([&] { detach("DETACH NODE 1"); });
  std::thread gracefully([&] { detach("DETACH NODE 1 GRACEFULLY"); });
  Connection console(admin(weir));
  while (at_work > 0) EXPECT_TRUE(console.exec("ATTACH NODE 1").ok());
  at_once.join();
  gracefully.join();
  ASSERT_TRUE(console.exec("ATTACH NODE 1").ok());
  EXPECT_FALSE(is_down(weir, 1));
  load.stop();
  EXPECT_EQ(load.errors(), "");
}

TEST_F(NodesTest, a_graceful_detach_waits_for_a_transaction) {
  Pgweir weir(Cluster::shared(), with({}));
  Connection client(weir.conninfo());
  expect_soon("a block on node 1", [&] {
    client.must("BEGIN READ ONLY");
    if (weir.node_of(client, kRead) == 1) return true;
    client.must("COMMIT");
    return false;
  });
  Connection console(admin(weir));
  ASSERT_EQ(PQsendQuery(console.raw(), "DETACH NODE 1 GRACEFULLY"), 1);
  PQflush(console.raw());
  expect_soon("it drains", [&] {
    return shown(weir, 1, "reason") ==
           "it will be detached when its connections are no longer in use";
  });
  Connection(weir.conninfo()).must("INSERT INTO plain VALUES (0); DELETE FROM plain WHERE id = 0");
  EXPECT_EQ(weir.node_of(client, kRead), 1) << "the standby is still known to replay writes";
  PQconsumeInput(console.raw());
  EXPECT_EQ(PQisBusy(console.raw()), 1) << "not yet";
  client.must("COMMIT");
  const ResultPtr result(PQgetResult(console.raw()));
  EXPECT_EQ(to_answer(result.get()).tag, "DETACH") << to_answer(result.get()).text();
  EXPECT_TRUE(is_down(weir, 1));
  EXPECT_EQ(client.value(kRead), "row 1");
}

TEST_F(NodesTest, what_is_refused) {
  Pgweir weir(Cluster::shared(),
              with({{"backend_flag2", "'DISALLOW_TO_FAILOVER'"}, {"stats_users", "'app'"}}));
  Connection console(admin(weir));
  EXPECT_NE(console.exec("DETACH NODE 0").message.find("it is the primary"), std::string::npos);
  EXPECT_NE(console.exec("DETACH NODE 2").message.find("failover is disallowed on the node"),
            std::string::npos);
  for (const char* action : {"ATTACH NODE 3", "DETACH NODE 128", "DETACH NODE 3 GRACEFULLY"})
    EXPECT_EQ(console.exec(action).sqlstate, "55000") << action;
  for (const char* action :
       {"ATTACH", "ATTACH NODE", "ATTACH NODE x", "ATTACH NODE -1", "DETACH NODE 1 NOW",
        "ATTACH NODE 1 GRACEFULLY", "DETACH NODE 99999999999"})
    EXPECT_EQ(console.exec(action).sqlstate, "42601") << action;
  EXPECT_TRUE(console.exec("ATTACH NODE 1").ok()) << "it is attached already";
  EXPECT_TRUE(console.exec("DETACH NODE 1").ok());
  EXPECT_FALSE(console.exec("DETACH NODE 1").ok());
  Connection guest(weir.conninfo("app", "pgweir"));
  EXPECT_EQ(guest.exec("ATTACH NODE 1").sqlstate, "42501");
  EXPECT_TRUE(is_down(weir, 1));
}

TEST_F(NodesTest, maintenance_outlives_a_restart) {
  Pgweir weir(Cluster::shared(), with({}));
  const std::string file = weir.folder() + "/pgpool_status";
  EXPECT_EQ(read_file(file).find("down"), std::string::npos);
  ASSERT_TRUE(Connection(admin(weir)).exec("DETACH NODE 1").ok());
  EXPECT_EQ(read_file(file).find("up\ndown\nup\n"), 0U) << read_file(file);
  weir.stop();
  weir.start();
  EXPECT_TRUE(is_down(weir, 1));
  EXPECT_EQ(shown(weir, 1, "reason"), "it is detached");
  weir.stop();
  weir.start({"-D"});
  EXPECT_FALSE(is_down(weir, 1));
  weir.stop();
  weir.start();
  EXPECT_FALSE(is_down(weir, 1)) << "it was forgotten for good";
}

TEST_F(NodesTest, a_reload_adds_changes_and_removes_nodes) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, with({{"backend_weight1", "0"}}));
  Connection client(weir.conninfo());
  expect_soon("reads on node 2", [&] { return weir.node_of(client, kRead) == 2; });
  weir.set("backend_weight1", "1");
  weir.set("backend_weight2", "0");
  weir.reload();
  expect_soon("another weight", [&] { return weir.node_of(client, kRead) == 1; });
  weir.set("backend_hostname3", "'localhost'");
  weir.set("backend_port3", std::to_string(cluster.port(2)));
  weir.set("backend_weight3", "1000000");
  weir.reload();
  expect_soon("a new node", [&] { return weir.node_of(client, kRead) == 3; });
  // Node 3 is the server of node 1 now: its old connections must not be used.
  weir.set("backend_port3", std::to_string(cluster.port(1)));
  weir.reload();
  expect_soon("another address", [&] {
    if (weir.node_of(client, kRead) != 3) return false;
    const std::string pid = std::to_string(weir.statements("mark").back().backend_pid);
    return Connection(cluster.conninfo(1, "postgres", "postgres"))
               .value("SELECT count(*) FROM pg_stat_activity WHERE pid = " + pid) == "1";
  });
  for (const char* name : {"backend_hostname3", "backend_port3", "backend_weight3"})
    weir.set(name, "");
  weir.reload();
  expect_soon("it is gone", [&] { return weir.node_of(client, kRead) == 1; });
  EXPECT_EQ(client.exec("SHOW POOL_NODES").rows.size(), 3U);
}

// A child that looks only when the node is well again at its new address has never seen it away.
TEST_F(NodesTest, a_moved_node_is_left_by_whoever_is_slow_to_hear_of_it) {
  const Cluster& cluster = Cluster::shared();
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster,
                with({{"pool_mode", mode}, {"num_init_children", "1"}, {"backend_weight1", "0"}}));
    Connection client(weir.conninfo());
    Connection in_block(weir.conninfo());
    const auto runs_at = [&](Connection& connection, int server) {
      weir.node_of(connection, kRead);
      const std::string pid = std::to_string(weir.statements("mark").back().backend_pid);
      return Connection(cluster.conninfo(server, "postgres", "postgres"))
                 .value("SELECT count(*) FROM pg_stat_activity WHERE pid = " + pid) == "1";
    };
    expect_soon("reads on node 2", [&] { return weir.node_of(client, kRead) == 2; });
    in_block.must("BEGIN READ ONLY");
    ASSERT_TRUE(runs_at(in_block, 2));
    const std::vector<pid_t> children = weir.processes_named("child");
    ASSERT_EQ(children.size(), 1U);
    ::kill(children.front(), SIGSTOP);
    weir.set("backend_port2", std::to_string(cluster.port(1)));
    weir.reload();
    expect_soon("it is well there", [&] {
      return weir.logged("node 2 (127.0.0.1:" + std::to_string(cluster.port(1)) + ") is up");
    });
    ::kill(children.front(), SIGCONT);
    // Whatever is sent from now on, once the child has looked.
    expect_soon("it has looked",
                [&] { return shown(weir, 2, "port") == std::to_string(cluster.port(1)); });
    EXPECT_TRUE(runs_at(client, 1)) << mode;
    EXPECT_TRUE(runs_at(in_block, 2)) << "the transaction ends where it began; " << mode;
    in_block.must("COMMIT");
    EXPECT_TRUE(runs_at(in_block, 1)) << mode;
  }
}

TEST_F(NodesTest, a_moved_primary_keeps_the_sessions_that_can_be_set_up_again) {
  Pgweir weir(Cluster::shared(), with({}));
  Connection client(weir.conninfo());
  RawClient owner(weir.port());
  owner.login();
  const char* const ask = "SELECT pg_backend_pid() /*NO LOAD BALANCE*/";
  client.must("SET work_mem = '3MB'");
  const std::string before = client.value(ask);
  ASSERT_EQ(outline(owner.ask(msg::query("CREATE TEMP TABLE only_here (x int)"))),
            "C:CREATE TABLE Z:I");
  weir.set("backend_hostname0", "'localhost'");
  weir.reload();
  expect_soon("it is the primary there", [&] {
    return shown(weir, 0, "hostname") == "localhost" && shown(weir, 0, "role") == "primary";
  });
  EXPECT_NE(client.value(ask), before);
  EXPECT_EQ(client.value("SHOW work_mem"), "3MB");
  const auto last = owner.read();
  ASSERT_TRUE(last.has_value());
  EXPECT_EQ(last->field('C'), "57P01");
  EXPECT_NE(last->field('D').find("temporary"), std::string::npos) << last->field('D');
}

// What is known of tables stays so while nobody can be asked: reads need no primary.
TEST_F(NodesTest, reads_go_on_while_the_primary_has_an_address_where_nobody_answers) {
  const Cluster& cluster = Cluster::shared();
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster, with({{"pool_mode", mode},
                               {"auto_promote", "off"},
                               {"log_per_node_statement", "off"},
                               {"causal_reads", "session"}})); // a strict read needs the primary
    Load load;
    load.statement = kRead;
    load.add(weir.conninfo(), 8);
    expect_soon("all are served", [&] { return load.all_served(20); });
    Connection writer(weir.conninfo());
    writer.must("INSERT INTO written(v) VALUES ('before it moves')");
    // Without a primary, reads would wait for a write that no standby is known to have.
    writer.must("PGPOOL SET log_per_node_statement = on");
    ASSERT_TRUE(weir.reaches_standby(writer, "SELECT count(*) FROM written"));
    const auto pause_behind = [&](const std::string& port) {
      weir.set("backend_port0", port);
      weir.reload();
      std::chrono::steady_clock::duration longest{0};
      const auto begin = std::chrono::steady_clock::now();
      for (auto last = begin; last - begin < std::chrono::seconds(5);) {
        const int so_far = load.done(0, 8);
        expect_soon("reads go on", [&] { return load.done(0, 8) > so_far; });
        const auto now = std::chrono::steady_clock::now();
        longest = std::max(longest, now - last);
        last = now;
      }
      return std::chrono::duration_cast<std::chrono::milliseconds>(longest).count();
    };
    const auto away = pause_behind("1");
    const auto back = pause_behind(std::to_string(cluster.port(0)));
    EXPECT_LT(away, 2500) << mode << ", ms"; // far less where nothing else runs
    EXPECT_LT(back, 2500) << mode << ", ms";
    writer.must("DELETE FROM written WHERE v = 'before it moves'");
    load.stop();
    EXPECT_EQ(load.errors(), "") << mode;
  }
}

TEST_F(NodesTest, auto_failback_takes_back_who_was_away) {
  Cluster cluster;
  Pgweir weir(cluster, with({{"auto_failback", "on"}, {"auto_failback_interval", "1"}}));
  ASSERT_TRUE(Connection(admin(weir)).exec("DETACH NODE 1").ok());
  const auto checked = [&] {
    return std::atoi(shown(weir, 1, "success_count", "SHOW POOL_HEALTH_CHECK_STATS").c_str());
  };
  const int before = checked();
  expect_soon("it is checked all the same", [&] { return checked() > before + 3; });
  EXPECT_TRUE(is_down(weir, 1)) << "who was only detached stays so";
  cluster.stop(1);
  expect_soon("it is seen to be away",
              [&] { return shown(weir, 1, "pg_status") == "down" && weir.logged(") is down"); });
  cluster.start(1);
  expect_soon("it is attached again", [&] { return !is_down(weir, 1); });
  EXPECT_TRUE(weir.logged("is attached, requested by auto_failback"));
}

} // namespace
} // namespace weir::test
