// pgweir's own queries and connections: deadlines, max_service_connections, descriptors.
#include <gtest/gtest.h>

#include <atomic>
#include <fstream>
#include <list>
#include <thread>

#include "test/support/meddler.h"
#include "test/support/open_files.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

const std::string kServiceInApp = "application_name = 'pgweir service' AND datname = 'app'";
const std::string kBlockedLookup = kServiceInApp + " AND wait_event_type = 'Lock'";

// For a first start with the standbys down, where nothing else shows that node 0 is the primary.
const Settings::value_type kOnlyPrimary{"backend_flag0", "'ALWAYS_PRIMARY'"};

Settings pooled(Settings settings) {
  settings.insert({{"pool_mode", "'transaction'"},
                   {"num_init_children", "1"},
                   {"query_wait_timeout", "20"},
                   {"sr_check_database", "'postgres'"},
                   {"health_check_database", "'postgres'"}});
  return settings;
}

int backends(Connection& server, const std::string& condition) {
  return std::stoi(server.value("SELECT count(*) FROM pg_stat_activity WHERE " + condition));
}

// Stops a server process for the length of a scope.
class Frozen {
public:
  explicit Frozen(pid_t pid) : pid_(pid) { EXPECT_EQ(::kill(pid_, SIGSTOP), 0); }
  ~Frozen() { ::kill(pid_, SIGCONT); }
  Frozen(const Frozen&) = delete;
  Frozen& operator=(const Frozen&) = delete;

private:
  pid_t pid_;
};

class ServiceTest : public testing::Test {
protected:
  void await(int count, const std::string& condition) {
    expect_soon(condition, [&] { return backends(server_, condition) == count; });
  }
  // Lookups read this catalog. Logins and the statements of these tests do not.
  void block_lookups() { locker_.must("BEGIN; LOCK pg_policy"); }

  const Cluster& cluster_ = Cluster::shared();
  Connection server_{cluster_.conninfo(0, "postgres", "postgres")};
  Connection locker_{cluster_.conninfo(0, "postgres")};
};

TEST_F(ServiceTest, a_blocked_reset_is_cancelled_and_frees_its_pool_slot) {
  const Pgweir weir(cluster_, {{"default_pool_size", "1"},
                               {"internal_query_timeout", "1000"},
                               {"query_wait_timeout", "20"},
                               {"reset_query_list", "'SELECT pg_advisory_xact_lock(1803)'"}});
  {
    Connection first(weir.conninfo());
    first.must("SELECT txid_current()");
    locker_.must("SELECT pg_advisory_lock(1803)");
  }
  expect_soon("the timeout",
              [&] { return weir.logged("did not answer an internal query within 1000 ms"); });
  await(0, "wait_event = 'advisory'");
  EXPECT_TRUE(Connection(weir.conninfo()).exec("SELECT txid_current()").ok());
}

// A cancel request has the same SQLSTATE as statement_timeout.
TEST_F(ServiceTest, a_lookup_that_has_timed_out_is_repeated_soon) {
  Pgweir weir(cluster_, {{"pool_mode", "session"}, {"internal_query_timeout", "60000"}});
  Connection reader(weir.conninfo());
  const std::string read = "SELECT count(*) FROM plain";
  block_lookups();
  expect_soon("a failed lookup of the table", [&] {
    reader.must(read);
    server_.must(std::string("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE ") +
                 kBlockedLookup);
    return weir.logged("failed for \"plain\": canceling statement");
  });
  locker_.must("ROLLBACK");
  EXPECT_TRUE(weir.reaches_standby(reader, read));
}

TEST_F(ServiceTest, a_frozen_lookup_does_not_hold_the_pool) {
  Pgweir weir(cluster_, pooled({{"default_pool_size", "1"}, {"internal_query_timeout", "3000"}}));
  Connection reader(weir.conninfo());
  Connection writer(weir.conninfo());
  block_lookups();
  reader.must("SELECT count(*) FROM plain");
  await(1, kBlockedLookup);
  const Frozen lookup(
      std::stoi(server_.value("SELECT pid FROM pg_stat_activity WHERE " + kBlockedLookup)));
  locker_.must("COMMIT");
  EXPECT_TRUE(writer.exec("SELECT txid_current()").ok());
  EXPECT_TRUE(weir.logged("no server answered an internal query in time"));
  EXPECT_TRUE(weir.reaches_standby(reader, "SELECT count(*) FROM plain"));
}

TEST_F(ServiceTest, a_lookup_that_cannot_log_in_does_not_hold_the_pool) {
  server_.must("CREATE DATABASE no_lookups OWNER app");
  server_.must("REVOKE CONNECT ON DATABASE no_lookups FROM PUBLIC");
  Connection(cluster_.conninfo(0, "app", "no_lookups")).must("CREATE TABLE t (a int)");
  {
    const Pgweir weir(cluster_, pooled({{"default_pool_size", "1"}}));
    Connection one(weir.conninfo("app", "no_lookups"));
    Connection two(weir.conninfo("app", "no_lookups"));
    one.must("INSERT INTO t VALUES (1)");
    EXPECT_EQ(two.value("SELECT a FROM t"), "1");
    EXPECT_TRUE(weir.logged("permission denied for database"));
  }
  server_.must("DROP DATABASE no_lookups WITH (FORCE)");
}

TEST_F(ServiceTest, a_blocked_lookup_leaves_room_for_logins_and_its_slot_survives_a_kill) {
  Pgweir weir(cluster_,
              pooled({{"max_service_connections", "2"}, {"internal_query_timeout", "60000"}}));
  Connection reader(weir.conninfo());
  block_lookups();
  reader.must("SELECT count(*) FROM plain");
  await(1, kBlockedLookup);
  EXPECT_TRUE(Connection(weir.conninfo("weir_trust")).ok());
  EXPECT_EQ(backends(server_, kBlockedLookup), 1);
  ASSERT_EQ(::kill(weir.processes_named("child").at(0), SIGKILL), 0);
  locker_.must("COMMIT");
  expect_soon("a new child", [&] { return weir.logged("; restarting it"); });
  Connection next(weir.conninfo());
  EXPECT_TRUE(weir.reaches_standby(next, "SELECT count(*) FROM plain"));
}

TEST_F(ServiceTest, listeners_lie_outside_the_limit_and_close_when_unused) {
  Pgweir weir(cluster_, pooled({{"max_service_connections", "2"}, {"shared_listen", "on"}}));
  Connection shared(weir.conninfo());
  shared.must("LISTEN news");
  Connection second(weir.conninfo("app", "postgres"));
  second.must("LISTEN news");
  EXPECT_FALSE(weir.logged("cannot open a shared LISTEN connection"));
  Connection reader(weir.conninfo("postgres"));
  EXPECT_TRUE(weir.reaches_standby(reader, "SELECT count(*) FROM plain"));
  locker_.must("NOTIFY news");
  server_.must("NOTIFY news");
  for (Connection* client : {&shared, &second}) {
    expect_soon("the notification", [&] {
      PQconsumeInput(client->raw());
      return std::unique_ptr<PGnotify, void (*)(void*)>(PQnotifies(client->raw()), PQfreemem) !=
             nullptr;
    });
  }
  shared.must("UNLISTEN *");
  await(0, kServiceInApp);
}

TEST(ServiceScale, more_databases_and_children_than_server_connections) {
  constexpr int kDatabases = 16;
  Cluster cluster;
  cluster.stop(1);
  cluster.stop(2);
  Connection(cluster.conninfo(0, "postgres")).must("ALTER SYSTEM SET max_connections = 15");
  cluster.stop(0);
  cluster.start(0);
  Connection server(cluster.conninfo(0, "postgres", "postgres"));
  Connection(cluster.conninfo(0, "postgres", "template1"))
      .must("CREATE TABLE t (a int); GRANT ALL ON t TO app");
  for (int i = 0; i < kDatabases; ++i) server.must("CREATE DATABASE many" + std::to_string(i));
  const Pgweir weir(
      cluster,
      pooled({kOnlyPrimary, {"num_init_children", "16"}, {"max_service_connections", "3"}}));
  std::atomic<int> finished = 0;
  std::list<std::jthread> clients;
  for (int i = 0; i < kDatabases; ++i) {
    clients.emplace_back([&, i] {
      Connection client(weir.conninfo("app", "many" + std::to_string(i)));
      client.must("INSERT INTO t VALUES (1)");
      EXPECT_EQ(client.value("SELECT count(*) FROM t"), "1");
      ++finished;
    });
  }
  int most = 0;
  expect_soon("all service connections closed", [&] {
    const int open = backends(server, "application_name = 'pgweir service' AND datname ~ '^many'");
    most = std::max(most, open);
    return finished == kDatabases && open == 0;
  });
  EXPECT_GT(most, 0);
  EXPECT_LE(most, 3);
}

TEST(ServiceScale, listeners_count_against_the_ceiling_of_the_primary) {
  Cluster cluster;
  cluster.stop(1);
  cluster.stop(2);
  Connection(cluster.conninfo(0, "postgres")).must("ALTER SYSTEM SET max_connections = 15");
  cluster.stop(0);
  cluster.start(0);
  Connection server(cluster.conninfo(0, "postgres"));
  const std::vector<std::string> databases{"d1", "d2", "d3", "d4", "d5"};
  for (const std::string& database : databases) server.must("CREATE DATABASE " + database);
  // 15 less 3 reserved and 4 other service connections leaves 8.
  Pgweir weir(cluster, pooled({kOnlyPrimary,
                               {"num_init_children", "2"},
                               {"max_service_connections", "2"},
                               {"shared_listen", "on"}}));
  expect_soon("max_connections is known", [&] { return weir.logged("allows 15 connections"); });
  std::list<Connection> clients;
  for (const std::string& database : databases)
    clients.emplace_back(weir.conninfo("app", database)).must("LISTEN news");
  const int listeners =
      backends(server, "application_name = 'pgweir service' AND query ~ '^LISTEN'");
  EXPECT_LE(listeners, 4);
  EXPECT_TRUE(weir.logged("no free connection for a listener"));
  Connection(weir.conninfo("app", databases.back())).must("NOTIFY news");
  PGconn* pinned = clients.back().raw();
  expect_soon("the notification", [&] {
    PQconsumeInput(pinned);
    return std::unique_ptr<PGnotify, void (*)(void*)>(PQnotifies(pinned), PQfreemem) != nullptr;
  });
}

TEST_F(ServiceTest, clients_leave_descriptors_for_server_connections) {
  const Pgweir weir(cluster_, pooled({{"default_pool_size", "23"}}), Pgweir::Unstarted{});
  SpawnOptions options;
  options.argv = {"/usr/bin/prlimit", "--nofile=40:100", weir.binary(), "-n", "-f",
                  weir.config_file()};
  options.output = weir.folder() + "/log";
  ChildProcess process(options);
  ASSERT_TRUE(wait_until([&] { return weir.logged("is the primary"); }));
  EXPECT_TRUE(weir.logged("the limit of 100 open files allows 23 clients"));
  std::list<Connection> clients;
  for (int i = 0; i < 23; ++i) ASSERT_TRUE(clients.emplace_back(weir.conninfo()).ok());
  const std::string refusal = Connection(weir.conninfo()).error();
  EXPECT_NE(refusal.find("limit of open files allows 23 clients"), std::string::npos) << refusal;
  std::list<RawClient> silent;
  for (int i = 0; i < 80; ++i) silent.emplace_back(weir.port());
  expect_soon("a full child", [&] { return weir.logged("cannot accept a client"); });
  for (Connection& client : clients) client.must("BEGIN; SELECT txid_current()");
  silent.clear();
  clients.pop_back();
  expect_soon("room for a client", [&] { return Connection(weir.conninfo()).ok(); });
  process.signal(SIGINT);
  EXPECT_EQ(process.wait(), 0);
}

TEST_F(ServiceTest, sessions_leave_descriptors_for_each_node) {
  const Pgweir weir(cluster_,
                    {{"num_init_children", "1"},
                     {"max_client_conn", "23"},
                     {"pool_mode", "session"},
                     {"default_pool_size", "0"}},
                    Pgweir::Unstarted{});
  ChildProcess process = start_with_open_files(weir, 100);
  ASSERT_TRUE(wait_until([&] { return weir.logged("is the primary"); }));
  ASSERT_TRUE(weir.logged("the limit of 100 open files allows 11 clients"));
  std::list<Connection> clients;
  for (int i = 0; i < 11; ++i) ASSERT_TRUE(clients.emplace_back(weir.conninfo()).ok());
  EXPECT_FALSE(Connection(weir.conninfo()).ok());
  process.signal(SIGINT);
  EXPECT_EQ(process.wait(), 0);
}

TEST_F(ServiceTest, a_full_child_leaves_new_clients_to_the_others) {
  const Pgweir weir(cluster_, pooled({{"num_init_children", "2"}}), Pgweir::Unstarted{});
  ChildProcess process = start_with_open_files(weir, 1000);
  ASSERT_TRUE(wait_until([&] { return weir.logged("is the primary"); }));
  std::list<Connection> clients;
  for (int i = 0; i < 800; ++i) ASSERT_TRUE(clients.emplace_back(weir.conninfo()).ok()) << i;
  process.signal(SIGINT);
  EXPECT_EQ(process.wait(), 0);
}

TEST_F(ServiceTest, a_burst_of_sessions_fills_max_pool_of_every_child) {
  const Pgweir weir(cluster_,
                    {{"num_init_children", "8"}, {"max_pool", "4"}, {"query_wait_timeout", "5"}});
  std::list<Connection> clients;
  for (int i = 0; i < 32; ++i) clients.emplace_back(weir.conninfo());
  for (Connection& client : clients) ASSERT_TRUE(client.exec("SELECT txid_current()").ok());
}

TEST_F(ServiceTest, silent_sockets_do_not_hold_up_a_cancel_request) {
  const Pgweir weir(cluster_, pooled({{"load_balance_mode", "off"}}), Pgweir::Unstarted{});
  ChildProcess process = start_with_open_files(weir, 60);
  ASSERT_TRUE(wait_until([&] { return weir.logged("is the primary"); }));
  RawClient client(weir.port());
  client.login();
  client.send(msg::query("SELECT pg_sleep(10)"));
  await(1, "wait_event = 'PgSleep' AND query = 'SELECT pg_sleep(10)'");
  std::list<RawClient> silent;
  for (int i = 0; i < 120; ++i) silent.emplace_back(weir.port());
  RawClient canceller(weir.port());
  canceller.send(msg::cancel_request(client.backend_pid, client.backend_secret));
  EXPECT_EQ(outline(client.read_to_ready()), "T E:57014 Z:I");
  process.signal(SIGINT);
  EXPECT_EQ(process.wait(), 0);
}

TEST_F(ServiceTest, too_few_descriptors_for_the_children_is_one_error) {
  const Pgweir weir(cluster_, {{"num_init_children", "32"}}, Pgweir::Unstarted{});
  EXPECT_NE(start_with_open_files(weir, 200).wait(), 0);
  EXPECT_TRUE(weir.logged("200 open files is too low for num_init_children = 32"));
  EXPECT_FALSE(weir.logged("Too many open files"));
}

TEST_F(ServiceTest, the_first_cancel_reaches_a_peer_that_needs_the_resolver) {
  const Pgweir owner(cluster_, pooled({{"peer_id", "1"}, {"load_balance_mode", "off"}}));
  Pgweir other(cluster_, pooled({{"peer_id", "2"}}), Pgweir::Unstarted{});
  // Only getaddrinfo() understands this spelling of 127.0.0.1, and it needs no name server.
  std::ofstream(other.config_file(), std::ios::app)
      << "[peers]\n1 = host=127.1 port=" << owner.port() << '\n';
  other.start();
  RawClient client(owner.port());
  client.login();
  client.send(msg::query("SELECT pg_sleep(18)"));
  await(1, "wait_event = 'PgSleep' AND query = 'SELECT pg_sleep(18)'");
  RawClient canceller(other.port());
  canceller.send(msg::cancel_request(client.backend_pid, client.backend_secret));
  EXPECT_EQ(outline(client.read_to_ready()), "T E:57014 Z:I");
}

TEST_F(ServiceTest, a_health_check_that_is_answered_halfway_times_out) {
  Meddler relay(cluster_.port(1));
  const Pgweir weir(
      cluster_, {{"backend_port1", std::to_string(relay.port())}, {"health_check_timeout", "1"}});
  const std::vector<pid_t> health = weir.processes_named("health");
  relay.interrupt("pg_is_in_recovery", 3, "");
  expect_soon("half an answer", [&] { return relay.interrupted(); });
  relay.change("pg_is_in_recovery", "PG_IS_IN_RECOVERY");
  expect_soon("further checks", [&] { return relay.changed() >= 3; });
  EXPECT_EQ(weir.processes_named("health"), health);
}

} // namespace
} // namespace weir::test
