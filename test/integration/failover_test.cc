// The primary is lost: a standby takes its place, the others follow it, clients wait and go on.
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <string>

#include "test/support/shown.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

using Clock = std::chrono::steady_clock;

class FailoverTest : public testing::Test {
public:
  void start(Settings settings = {}) {
    settings.insert({{"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"recovery_user", "'postgres'"},
                     {"query_wait_timeout", "60"}});
    sql(0, "CREATE TABLE failover_rows (id text); ALTER TABLE failover_rows OWNER TO app");
    cluster_.wait_replayed();
    weir_ = std::make_unique<Pgweir>(cluster_, settings);
  }
  // Commits wait for any one other server, wherever the primary is.
  void make_synchronous() {
    for (int node = 0; node < kNodes; ++node) {
      sql(node, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n0, n1, n2)'");
      sql(node, "ALTER SYSTEM SET synchronous_commit = 'on'");
      sql(node, "SELECT pg_reload_conf()");
    }
  }
  std::string sql(int node, const std::string& text) const {
    Connection server(cluster_.conninfo(node, "postgres", "app"));
    const Answer answer = server.exec(text);
    EXPECT_TRUE(answer.ok()) << text << ": " << answer.text() << server.error();
    return answer.value();
  }
  int primary() const {
    for (int node = 0; node < kNodes; ++node) {
      if (shown(*weir_, node, "role") == "primary" && !is_down(*weir_, node)) return node;
    }
    return -1;
  }
  void expect_primary(const std::string& what, const std::function<bool(int)>& which) {
    expect_soon(
        what, [&] { return which(primary()); }, std::chrono::seconds(60));
  }
  void expect_follows(int standby, int node) {
    expect_soon("node " + std::to_string(standby) + " follows " + std::to_string(node), [&] {
      Connection server(cluster_.conninfo(standby, "postgres", "app"));
      return server.exec("SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'")
                 .value() == std::to_string(cluster_.port(node));
    });
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
};

// Clients write all the time. Whoever is promoted, no row is lost or twice. Only the work in
// progress is lost, which costs each client one login at most.
TEST_F(FailoverTest, a_killed_primary) {
  make_synchronous();
  start();
  Writers writers(weir_->conninfo(), "failover_rows", 6);
  writers.expect_progress("the start");
  const Clock::time_point killed = Clock::now();
  cluster_.kill_hard(0);
  expect_primary("a new primary", [](int node) { return node > 0; });
  writers.expect_progress("the failover");
  const int now = primary();
  expect_follows(3 - now, now);
  writers.stop();
  RecordProperty("pause_ms", static_cast<int>(writers.longest_pause().count()));
  std::printf("writes stopped for %d ms\n", static_cast<int>(writers.longest_pause().count()));
  EXPECT_LT(Clock::now() - killed, std::chrono::seconds(60));
  EXPECT_LE(writers.lost_connections(), 6);
  for (const auto& [error, count] : writers.strange_errors())
    ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.compare(cluster_.conninfo(now)), "");

  // It comes back as it was: writable, with an old timeline.
  cluster_.start(0);
  expect_soon("it is seen", [&] { return shown(*weir_, 0, "pg_status") == "up"; });
  EXPECT_EQ(primary(), now);
  EXPECT_EQ(shown(*weir_, 0, "status"), "down");
  EXPECT_NE(shown(*weir_, 0, "reason").find("another node"), std::string::npos)
      << shown(*weir_, 0, "reason");
  // And once it follows it is used again.
  cluster_.rebuild(0, now);
  expect_soon("it is used again",
              [&] { return !is_down(*weir_, 0) && shown(*weir_, 0, "role") == "standby"; });
}

TEST_F(FailoverTest, slots_and_passwords_are_kept) {
  const std::string conninfo = "host=127.0.0.1 port=" + std::to_string(cluster_.port(0)) +
                               " user=postgres password=''it\\''s a secret'' application_name=";
  for (int node = 1; node < kNodes; ++node) {
    const std::string name = "n" + std::to_string(node);
    sql(0, "SELECT pg_create_physical_replication_slot('" + name + "', true)");
    sql(node, "ALTER SYSTEM SET primary_slot_name = '" + name + "'");
    sql(node, "ALTER SYSTEM SET primary_conninfo = '" + conninfo + name + "'");
    sql(node, "SELECT pg_reload_conf()");
  }
  cluster_.wait_streaming();
  start();
  cluster_.kill_hard(0);
  expect_primary("a new primary", [](int node) { return node > 0; });
  const int now = primary();
  const int other = 3 - now;
  expect_follows(other, now);
  // A receiver calls itself streaming before it has asked for its slot.
  expect_soon("the slot is in use", [&] {
    return sql(now, "SELECT active FROM pg_replication_slots WHERE slot_name = 'n" +
                        std::to_string(other) + "'") == "t";
  });
  EXPECT_NE(sql(other, "SHOW primary_conninfo").find("password='it\\'s a secret'"),
            std::string::npos)
      << sql(other, "SHOW primary_conninfo");
}

// It takes connections and says nothing; when it goes on it is the primary no more.
TEST_F(FailoverTest, a_frozen_primary) {
  make_synchronous();
  start();
  Writers writers(weir_->conninfo(), "failover_rows", 4);
  writers.expect_progress("the start");
  cluster_.freeze(0);
  expect_primary("a new primary", [](int node) { return node > 0; });
  writers.expect_progress("the failover");
  const int now = primary();
  cluster_.thaw(0);
  writers.expect_progress("its return");
  writers.stop();
  EXPECT_EQ(primary(), now);
  EXPECT_LE(writers.lost_connections(), 4);
  EXPECT_EQ(writers.compare(cluster_.conninfo(now)), "");
}

// Its machine runs, and nobody hears it: neither pgweir nor the standbys. What it goes on to do
// there is nobody's.
TEST_F(FailoverTest, a_primary_that_is_cut_off) {
  const std::string port = std::to_string(cluster_.port(0));
  const std::string table = "inet pgweir_test_" + port;
  const auto nft = [](const std::string& rules) {
    SpawnOptions options;
    options.argv = {"/usr/sbin/nft", rules};
    options.as_server_user = false;
    return run(options).code == 0;
  };
  if (::geteuid() != 0 || !nft("list tables"))
    GTEST_SKIP() << "only root can cut a connection, with nft";
  make_synchronous();
  start();
  Writers writers(weir_->conninfo(), "failover_rows", 4);
  writers.expect_progress("the start");
  ASSERT_TRUE(nft("add table " + table + "; add chain " + table +
                  " cut { type filter hook input priority 0; }; add rule " + table +
                  " cut tcp dport " + port + " drop; add rule " + table + " cut tcp sport " + port +
                  " drop"));
  expect_primary("a new primary", [](int node) { return node > 0; });
  writers.expect_progress("the failover");
  const int now = primary();
  expect_follows(3 - now, now);
  EXPECT_TRUE(nft("delete table " + table));
  expect_soon("it is seen again", [&] { return shown(*weir_, 0, "pg_status") == "up"; });
  writers.expect_progress("its return");
  writers.stop();
  EXPECT_EQ(primary(), now);
  EXPECT_LE(writers.lost_connections(), 4);
  EXPECT_EQ(writers.compare(cluster_.conninfo(now)), "");
}

// It was told, but does not get there, and dies then: the other one is as good.
TEST_F(FailoverTest, a_candidate_that_dies) {
  start();
  for (int node = 1; node < kNodes; ++node) {
    if (node == 1)
      ::kill(
          std::stoi(sql(node, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")),
          SIGSTOP);
  }
  cluster_.kill_hard(0);
  expect_soon("it is told", [&] { return weir_->logged("promoting node 1 to replace node 0"); });
  cluster_.kill_hard(1);
  expect_primary("the other one", [](int node) { return node == 2; });
  // What was to be the primary must not be one beside it.
  cluster_.start(1);
  expect_soon("it is seen", [&] { return shown(*weir_, 1, "pg_status") == "up"; });
  EXPECT_EQ(primary(), 2);
}

// Node 2 follows node 1, not the primary.
TEST_F(FailoverTest, a_cascading_standby) {
  start();
  sql(2, "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=" +
             std::to_string(cluster_.port(1)) + " user=postgres application_name=n2'");
  sql(2, "SELECT pg_reload_conf()");
  expect_follows(2, 1);
  cluster_.kill_hard(0);
  expect_primary("the one that it follows", [](int node) { return node == 1; });
  expect_follows(2, 1);
  Connection client(weir_->conninfo());
  client.must("INSERT INTO failover_rows VALUES ('x')");
  expect_soon("it has the row",
              [&] { return sql(2, "SELECT count(*) FROM failover_rows") == "1"; });
}

TEST_F(FailoverTest, nobody_is_left) {
  start();
  cluster_.kill_hard(1);
  cluster_.kill_hard(2);
  expect_soon("both are down", [&] { return is_down(*weir_, 1) && is_down(*weir_, 2); });
  cluster_.kill_hard(0);
  expect_soon("it says so", [&] {
    return weir_->logged("no standby is promoted to replace node 0: there is no healthy standby");
  });
  cluster_.start(0);
  expect_primary("the same goes on", [](int node) { return node == 0; });
  Connection client(weir_->conninfo());
  client.must("INSERT INTO failover_rows VALUES ('x')");
}

// Others promote: pgweir follows them.
TEST_F(FailoverTest, off) {
  start({{"auto_promote", "off"}});
  cluster_.kill_hard(0);
  expect_soon("it is down", [&] { return weir_->logged("there is no primary any more"); });
  cluster_.promote(2);
  const Clock::time_point promoted = Clock::now();
  expect_primary("it is followed", [](int node) { return node == 2; });
  std::printf(
      "followed after %d ms\n",
      static_cast<int>(
          std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - promoted).count()));
  EXPECT_FALSE(weir_->logged("promoting node"));
}

TEST_F(FailoverTest, rights_that_are_missing_are_told_at_the_start) {
  start({{"recovery_user", "''"}});
  expect_soon("it is told", [&] {
    return weir_->logged(
        "GRANT EXECUTE ON FUNCTION pg_promote(boolean, integer) TO \"weir_check\"");
  });
  cluster_.kill_hard(0);
  expect_soon("and again", [&] {
    return weir_->logged("node 1 could not be promoted: permission denied for function pg_promote");
  });
  cluster_.start(0);
  expect_primary("the same goes on", [](int node) { return node == 0; });
}

TEST_F(FailoverTest, no_superuser_is_needed) {
  if (std::stoi(sql(0, "SHOW server_version_num")) < 150000) GTEST_SKIP() << "needs PostgreSQL 15";
  sql(0,
      "GRANT EXECUTE ON FUNCTION pg_promote(boolean, integer) TO weir_check; GRANT EXECUTE ON FUNCTION pg_reload_conf() TO weir_check; "
      "GRANT ALTER SYSTEM ON PARAMETER primary_conninfo TO weir_check; ALTER ROLE weir_check REPLICATION");
  start({{"recovery_user", "''"}});
  cluster_.kill_hard(0);
  expect_primary("a new primary", [](int node) { return node > 0; });
  const int now = primary();
  expect_follows(3 - now, now);
  EXPECT_FALSE(weir_->logged("Run on the primary:"));
}

} // namespace
} // namespace weir::test
