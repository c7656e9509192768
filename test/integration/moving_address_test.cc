// Addresses that begin to lead to another server and keep their open connections, as a Kubernetes
// Service does (rule 60).
#include <gtest/gtest.h>

#include <list>
#include <thread>

#include "test/support/meddler.h"
#include "test/support/node_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const char* const kPortOfWrite =
    "INSERT INTO written(v) VALUES ('counted') RETURNING current_setting('port')";

enum class Writer { Flagged, Unflagged, OnlyNode, HostEntry, NoCheckUser };

class MovingAddressFixture : public NodeFixture {
protected:
  void TearDown() override { weir_.reset(); } // before its addresses
  void start_as(Writer how, Settings settings = {}) {
    settings.insert({{"auto_promote", "off"},
                     {"backend_port0", std::to_string(writer_.port())},
                     {"backend_port1", std::to_string(reader_.port())}});
    for (const char* name : {"backend_hostname2", "backend_port2", "backend_weight2"})
      settings[name] = "";
    if (how == Writer::Flagged) {
      settings["backend_flag0"] = "'ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER'";
      settings["backend_flag1"] = "'DISALLOW_TO_FAILOVER'";
    } else if (how == Writer::OnlyNode) {
      for (const char* name : {"backend_hostname1", "backend_port1", "backend_weight1"})
        settings[name] = "";
    } else if (how == Writer::NoCheckUser) {
      settings["sr_check_user"] = "";
    } else if (how == Writer::HostEntry) {
      settings = with_host_entry(cluster_, settings);
      settings[kAnyDatabase] = "host=127.0.0.1 port=" + std::to_string(writer_.port());
    }
    start(settings);
  }
  std::string port(int node) const { return std::to_string(cluster_.port(node)); }
  std::string clients_on(int node) const {
    return sql(node, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'");
  }
  std::string pooled_on(int node) const {
    return sql(node, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND "
                     "application_name <> 'pgweir service'");
  }
  void follow(int node, int primary) const {
    configure(node, "primary_slot_name", "");
    configure(node, "primary_conninfo", "host=127.0.0.1 user=postgres port=" + port(primary));
  }
  void expect_writes_on(int node) const {
    expect_soon("writes on node " + std::to_string(node), [&] {
      return Connection(weir_->conninfo()).exec(kPortOfWrite).value() == port(node);
    });
  }

  Meddler writer_{cluster_.port(0)};
  Meddler reader_{cluster_.port(2)};
};

class MovingWriterTest : public MovingAddressFixture, public testing::WithParamInterface<Writer> {};

INSTANTIATE_TEST_SUITE_P(, MovingWriterTest,
                         testing::Values(Writer::Flagged, Writer::Unflagged, Writer::OnlyNode,
                                         Writer::HostEntry, Writer::NoCheckUser));

TEST_P(MovingWriterTest, writes_leave_an_old_primary_that_stays_writable) {
  start_as(GetParam(), {{"pool_mode", "session"}});
  Connection idle(weir_->conninfo());
  idle.must("INSERT INTO written(v) VALUES ('counted')");
  Connection open(weir_->conninfo());
  open.must("BEGIN");
  ASSERT_EQ(open.value(kPortOfWrite), port(0));
  cluster_.wait_replayed();

  cluster_.promote(1);
  writer_.lead_to(cluster_.port(1));
  // No client acts meanwhile, so pgweir has to find out by itself.
  ASSERT_TRUE(expect_soon("the open transaction has ended", [&] {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE backend_xid IS NOT NULL") == "0";
  }));
  EXPECT_FALSE(open.exec("COMMIT").ok()) << "that commit would be lost";
  expect_soon("the idle client's child process has followed",
              [&] { return idle.value("/*pgweir: primary*/ SHOW port") == port(1); });
  EXPECT_EQ(idle.value(kPortOfWrite), port(1));
  EXPECT_EQ(Connection(weir_->conninfo()).value(kPortOfWrite), port(1));
  EXPECT_EQ(sql(0, kCount), "1");
  expect_soon("the old primary has no client", [&] { return clients_on(0) == "0"; });
  EXPECT_TRUE(weir_->logged("now leads to another server, a primary on timeline 2"));
}

TEST_P(MovingWriterTest, pooled_connections_leave_a_demoted_primary) {
  start_as(GetParam(), {{"query_wait_timeout", "2"}});
  expect_writes_on(0);
  cluster_.wait_replayed();
  cluster_.promote(1);
  cluster_.stop(0);
  cluster_.rebuild(0, 1);
  configure(0, "log_connections", "on");
  expect_soon("pgweir has connected to the demoted server", [&] {
    EXPECT_FALSE(Connection(weir_->conninfo()).exec(kPortOfWrite).ok());
    return cluster_.log(0).find("application_name=pgweir service") != std::string::npos ||
           clients_on(0) != "0";
  });

  writer_.lead_to(cluster_.port(1));
  expect_writes_on(1);
  expect_soon("the demoted server has no client", [&] { return clients_on(0) == "0"; });
  std::list<Connection> clients; // one that left at once would interrupt the table's lookup
  for (int i = 0; i < 10; ++i)
    EXPECT_EQ(clients.emplace_back(weir_->conninfo()).value(kPortOfWrite), port(1));
}

TEST_P(MovingWriterTest, an_address_that_returns_to_the_old_primary_gets_no_write) {
  writer_.lead_to(cluster_.port(1));
  cluster_.promote(1);
  start_as(GetParam(), {{"query_wait_timeout", "1"}, {"num_init_children", "1"}});
  Connection open(weir_->conninfo());
  Connection second(weir_->conninfo());
  open.must("BEGIN");
  ASSERT_EQ(open.value(kPortOfWrite), port(1));

  writer_.lead_to(cluster_.port(0));
  const Answer refused = second.exec(kPortOfWrite);
  EXPECT_FALSE(refused.ok()) << "it has reached port " << refused.value();
  EXPECT_TRUE(weir_->logged("leads to a primary on timeline 1, but a primary on timeline 2"));
  open.must("COMMIT");
  EXPECT_EQ(sql(0, kCount), "0");
  writer_.lead_to(cluster_.port(1));
  expect_writes_on(1);
}

using MovingAddressTest = MovingAddressFixture;

TEST_F(MovingAddressTest, reads_return_when_the_server_behind_the_reader_is_promoted) {
  reader_.lead_to(cluster_.port(1));
  start_as(Writer::Flagged, {{"num_init_children", "1"}});
  Connection client(weir_->conninfo());
  client.must(kPortOfWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  // The check, the WAL sampler and the pool stay with standby 1.
  reader_.lead_to(cluster_.port(2));
  cluster_.stop(0);
  cluster_.promote(1);
  follow(2, 1);
  writer_.lead_to(cluster_.port(1));

  expect_writes_on(1);
  expect_soon("reads on standby 2", [&] {
    client.must(kPortOfWrite);
    return weir_->node_of(client, kCount) == 1 && clients_on(2) != "0";
  });
  EXPECT_EQ(shown(*weir_, 1, "role"), "standby");
}

TEST_F(MovingAddressTest, the_sampler_alone_may_have_reached_the_promoted_server) {
  start_as(Writer::Flagged, {{"num_init_children", "1"}});
  reader_.lead_to(cluster_.port(1)); // it connects at the first read, and the check has done so
  Connection client(weir_->conninfo());
  client.must(kPortOfWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  reader_.lead_to(cluster_.port(2));
  cluster_.stop(0);
  cluster_.promote(1);
  follow(2, 1);
  writer_.lead_to(cluster_.port(1));

  expect_writes_on(1);
  expect_soon("a read after a write runs on the standby", [&] {
    client.must(kPortOfWrite);
    return weir_->node_of(client, kCount) == 1 && clients_on(2) != "0";
  });
}

TEST_F(MovingAddressTest, a_standby_that_is_not_sampled_serves_reads_on_a_new_timeline) {
  cluster_.stop(0);
  cluster_.promote(1);
  cluster_.rebuild(0, 1);
  follow(2, 1); // its control file keeps the old timeline for now
  writer_.lead_to(cluster_.port(1));
  reader_.lead_to(cluster_.port(0));
  start_as(Writer::Flagged, {{"num_init_children", "1"}});
  Connection sampled(weir_->conninfo("postgres"));
  sampled.must(kPortOfWrite);
  ASSERT_TRUE(weir_->reaches_standby(sampled, kCount));

  reader_.lead_to(cluster_.port(2));
  Connection client(weir_->conninfo());
  client.must(kPortOfWrite);
  EXPECT_TRUE(weir_->reaches_standby(client, kCount));
  EXPECT_NE(clients_on(2), "0");
}

// The old primary's position never changes again, so every standby would seem to have caught up.
TEST_F(MovingAddressTest, samples_with_a_clients_login_leave_the_old_primary) {
  follow(2, 1);
  start_as(Writer::NoCheckUser,
           {{"num_init_children", "1"}, {"causal_reads", "strict"}, {"server_idle_timeout", "1"}});
  Connection client(weir_->conninfo());
  client.must(kPortOfWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kCount));
  expect_soon("only the sampler is connected to the primary", [&] {
    client.must(kCount);
    return pooled_on(0) == "0";
  });
  cluster_.wait_replayed();
  {
    const PausedReplay paused(cluster_, {2});
    cluster_.promote(1);
    writer_.lead_to(cluster_.port(1));
    sql(1, kPortOfWrite);
    ASSERT_TRUE(expect_soon("pgweir notices the move without a client",
                            [&] { return weir_->logged("now leads to another server"); }));
    expect_soon("the standby was considered", [&] {
      EXPECT_EQ(client.value(kCount), "2");
      return weir_->logged("node 1: the control file does not show timeline 2 yet");
    });
  }
  expect_soon("the checkpoints that the warning asks for bring the reads back", [&] {
    sql(1, "CHECKPOINT");
    sql(2, "CHECKPOINT");
    return weir_->node_of(client, kCount) == 1;
  });
}

// The standby's control file keeps the old timeline, so a session that read on the new primary
// could not return.
TEST_F(MovingAddressTest, unwritten_tables_keep_their_standby_without_a_check_user) {
  const char* const read = "SELECT count(*) FROM unwritten";
  Connection(cluster_.conninfo(0)).must("CREATE TABLE unwritten ()");
  cluster_.wait_replayed();
  follow(2, 1);
  // Only a child that has sampled the primary before the fork can judge that standby.
  start_as(Writer::NoCheckUser, {{"num_init_children", "1"}, {"causal_reads", "global"}});
  Connection writer(weir_->conninfo());
  Connection reader(weir_->conninfo());
  writer.must(kPortOfWrite);
  ASSERT_TRUE(weir_->reaches_standby(reader, read));

  cluster_.promote(1);
  writer_.lead_to(cluster_.port(1));
  expect_soon("writes on the new primary", [&] {
    EXPECT_EQ(weir_->node_of(reader, read), 1);
    return Connection(weir_->conninfo()).exec(kPortOfWrite).value() == port(1);
  });
  Connection newcomer(weir_->conninfo());
  for (Connection* client : {&reader, &newcomer}) EXPECT_EQ(weir_->node_of(*client, read), 1);
}

TEST_F(MovingAddressTest, commits_that_the_new_primary_lacks_are_forgotten_without_a_check_user) {
  Connection direct(cluster_.conninfo(0));
  direct.must("CREATE TABLE kept AS SELECT 1 AS id");
  direct.must("CREATE UNLOGGED TABLE scratch ()");
  cluster_.wait_replayed();
  cluster_.promote(1);
  direct.must("UPDATE kept SET id = 2");
  direct.must("ALTER TABLE scratch SET LOGGED");
  start_as(Writer::NoCheckUser, {{"num_init_children", "1"},
                                 {"backend_weight1", "0"},
                                 {"memory_cache_enabled", "on"},
                                 {"memqcache_max_staleness", "0"}});
  Connection client(weir_->conninfo());
  const auto is_known_as = [&](const std::string& verdict) {
    client.must("/*NO QUERY CACHE*/ TABLE scratch");
    const Answer route = client.exec("SHOW ROUTE 'TABLE scratch'");
    return route.rows.at(0).back().value_or("").starts_with("relation scratch: " + verdict);
  };
  expect_soon("a hit", [&] {
    return client.value("TABLE kept") == "2" &&
           shown(*weir_, 0, "num_cache_hits", "SHOW POOL_CACHE") != "0";
  });
  expect_soon("the old definition", [&] { return is_known_as("safe on a standby"); });

  cluster_.rebuild(2, 1);
  writer_.lead_to(cluster_.port(1));
  expect_writes_on(1);
  EXPECT_EQ(client.value("TABLE kept"), "1");
  expect_soon("the new definition", [&] { return is_known_as("needs the primary"); });
}

TEST_F(MovingAddressTest, a_shared_listener_follows_without_a_pooled_connection) {
  start_as(Writer::HostEntry,
           {{"num_init_children", "1"}, {"shared_listen", "on"}, {"server_idle_timeout", "1"}});
  Connection client(weir_->conninfo());
  client.must("LISTEN jobs");
  expect_soon("only the listener is left", [&] { return pooled_on(0) == "0"; });

  cluster_.promote(1);
  writer_.lead_to(cluster_.port(1));
  expect_soon("the disconnect", [&] { return PQconsumeInput(client.raw()) == 0; });
  Connection again(weir_->conninfo());
  again.must("LISTEN jobs");
  expect_soon("a notification from the new primary", [&] {
    sql(1, "NOTIFY jobs");
    PQconsumeInput(again.raw());
    return std::unique_ptr<PGnotify, void (*)(void*)>(PQnotifies(again.raw()), PQfreemem) !=
           nullptr;
  });
}

TEST_F(MovingAddressTest, a_node_is_used_again_when_its_address_returns_to_the_latest_primary) {
  writer_.lead_to(cluster_.port(1));
  cluster_.promote(1);
  start_as(Writer::Unflagged);
  expect_writes_on(1);

  writer_.lead_to(cluster_.port(0));
  sql(1, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
         "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
  ASSERT_TRUE(expect_soon("the node is excluded", [&] {
    return weir_->logged("it lacks the commits of a newer primary");
  }));
  writer_.lead_to(cluster_.port(1));
  expect_writes_on(1);
  EXPECT_EQ(sql(0, kCount), "0");
}

TEST_F(MovingAddressTest, an_entry_that_names_a_standby_keeps_its_connections) {
  writer_.lead_to(cluster_.port(1));
  start_as(Writer::HostEntry, {{"num_init_children", "1"}, {"address_check_period", "1"}});
  Connection client(weir_->conninfo());
  const std::string pid = client.value("SELECT pg_backend_pid()");
  EXPECT_EQ(client.exec(kPortOfWrite).sqlstate, "25006");

  configure(2, "log_connections", "on");
  writer_.lead_to(cluster_.port(2));
  for (int check = 0; check < 2; ++check) {
    const std::size_t seen = cluster_.log(2).size();
    expect_soon("a check",
                [&] { return cluster_.log(2).find("user=app", seen) != std::string::npos; });
  }
  EXPECT_EQ(client.value("SELECT pg_backend_pid()"), pid);
}

TEST_F(MovingAddressTest, a_session_with_state_stays_with_an_unrelated_server) {
  Cluster other;
  start_as(Writer::HostEntry, {{"pool_mode", "session"}});
  Connection pinned(weir_->conninfo());
  pinned.must("CREATE TEMP TABLE kept (a int)");
  Connection plain(weir_->conninfo());
  ASSERT_EQ(plain.value(kPortOfWrite), port(0));

  writer_.lead_to(other.port(0));
  expect_soon("the client without state moves",
              [&] { return plain.value(kPortOfWrite) == std::to_string(other.port(0)); });
  EXPECT_EQ(pinned.value("SELECT count(*) FROM kept"), "0");
  weir_.reset(); // before the other cluster
}

TEST_F(MovingAddressTest, the_role_decides_where_the_timeline_cannot_be_read) {
  sql(0, "REVOKE EXECUTE ON FUNCTION pg_walfile_name, pg_control_system FROM PUBLIC");
  cluster_.wait_replayed();
  start_as(Writer::HostEntry, {{"num_init_children", "1"}});
  expect_writes_on(0);
  cluster_.promote(1);
  writer_.lead_to(cluster_.port(1));
  expect_writes_on(1);
  EXPECT_TRUE(weir_->logged("cannot tell which of two primaries at this address is the later one"));
}

TEST_F(MovingAddressTest, logins_that_are_rejected_together_do_not_end_the_checks) {
  sql(0, "REVOKE EXECUTE ON FUNCTION pg_walfile_name, pg_control_system FROM PUBLIC");
  cluster_.wait_replayed();
  start_as(Writer::HostEntry, {{"num_init_children", "1"}});
  {
    std::vector<std::jthread> clients;
    Connection locker(cluster_.conninfo(0, "postgres", "app")); // it ends first
    locker.must("BEGIN; LOCK pg_catalog.pg_stat_wal_receiver");
    for (const char* user : {"app", "weir_check"})
      clients.emplace_back(
          [=, this] { EXPECT_TRUE(Connection(weir_->conninfo(user)).exec("SELECT 1").ok()); });
    expect_soon("two identity queries",
                [&] { return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "2"; });
  }
  EXPECT_TRUE(weir_->logged("cannot tell which of two primaries"));
  EXPECT_FALSE(weir_->logged("cannot notice if the address moves"));
}

// Another pooler would pass the connection on to an application.
TEST_F(MovingAddressTest, a_check_with_a_clients_login_sets_nothing_for_its_session) {
  start_as(Writer::HostEntry, {{"address_check_period", "1"}});
  Connection client(weir_->conninfo());
  client.must("SELECT 1");
  configure(0, "log_line_prefix", "%a ");
  configure(0, "log_statement", "all");
  const std::string statement = "pgweir service LOG:  statement: ";
  const std::string check =
      statement + "SET LOCAL search_path = pg_catalog, pg_temp; SET TRANSACTION";
  std::string log;
  ASSERT_TRUE(expect_soon("two checks", [&] {
    log = cluster_.log(0);
    return log.find(check) != log.rfind(check);
  }));
  const std::size_t first = log.find(check);
  EXPECT_EQ(log.find(statement, first + 1), log.find(check, first + 1)) << log.substr(first);
}

TEST_F(MovingAddressTest, an_address_of_the_server_itself_is_asked_once) {
  configure(0, "log_statement", "all");
  start(with_host_entry(cluster_, {{"pool_mode", "session"}}));
  std::vector<Connection> clients;
  for (int i = 0; i < 4; ++i) clients.emplace_back(weir_->conninfo()).must(kCount);
  const std::string log = cluster_.log(0);
  const std::size_t first = log.find("inet_server_addr");
  ASSERT_NE(first, std::string::npos);
  EXPECT_EQ(log.find("inet_server_addr", first + 1), std::string::npos);
}

} // namespace
} // namespace weir::test
