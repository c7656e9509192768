// Logins while the server is slow, full, down or in another role (rule 47).
#include <gtest/gtest.h>

#include <list>

#include "test/support/login_fixture.h"
#include "test/support/pending.h"
#include "test/support/slot_filler.h"

namespace weir::test {
namespace {

struct StrugglingServerTest : LoginFixture {
  StrugglingServerTest() {
    admin.must("ALTER ROLE ann SET default_text_search_config = 'pg_catalog.german'");
    cluster.wait_replayed();
  }
  // Its statement needs the primary, and no catalog lookup.
  static std::string login(const std::string& conninfo) {
    Connection client(conninfo);
    return client.ok() && client.exec("NOTIFY visit").ok() ? kAdmitted : client.error();
  }
  // Every login needs a check, and the pool has two idle connections.
  void start_warm(Settings settings = {}) {
    settings.insert({{"login_cache_ttl", "1ms"},
                     {"num_init_children", "1"},
                     {"auth_type", "'scram-sha-256'"},
                     {"connect_timeout", "60000"},
                     {"admin_users", "'postgres'"}});
    start(settings, {{"pool_passwd", "ann:first\npostgres:first\n"}});
    std::list<Connection> clients;
    for (int i = 0; i < 2; ++i) clients.emplace_back(as_ann()).must("BEGIN; NOTIFY visit");
    for (Connection& client : clients) client.must("COMMIT");
  }
  // The server reads this catalog at each login of ann, for her setting.
  void stall_logins() { locker.must("BEGIN; LOCK pg_ts_config"); }
  std::string stalled_logins() {
    return admin.value("SELECT count(*) FROM pg_locks WHERE NOT granted");
  }
  std::string pooled_pids() {
    return admin.value(
        "SELECT array_agg(pid ORDER BY pid) FROM pg_stat_activity WHERE usename = 'ann' AND application_name = ''");
  }
  std::string impatient() const { return as_ann() + "connect_timeout=2"; }

  Connection locker{cluster.conninfo(0, "postgres")};
};

TEST_F(StrugglingServerTest, slow_logins_leave_the_pool_serving_until_the_server_refuses) {
  start_warm();
  stall_logins();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(login(as_ann()), kAdmitted);
  weir->reload();
  EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_EQ(stalled_logins(), "1");
  EXPECT_TRUE(mentions(login(as_ann("wrong")), kWrongPassword));
  admin.must("ALTER ROLE ann NOLOGIN");
  locker.must("COMMIT");
  expect_soon("the refusal", [&] { return mentions(login(as_ann()), "not permitted to log in"); });
  admin.must("ALTER ROLE ann LOGIN");
  stall_logins();
  EXPECT_TRUE(mentions(login(impatient()), "timeout")) << "the refusal has ended the grace";
}

TEST_F(StrugglingServerTest, the_grace_ends_with_its_time_and_with_a_change_of_roles) {
  start_warm();
  Connection owner(weir->conninfo("postgres") + " password=first");
  owner.must("CREATE ROLE other; GRANT other TO ann");
  stall_logins();
  EXPECT_TRUE(mentions(login(impatient()), "timeout"));
  locker.must("COMMIT");

  start_warm({{"login_cache_grace", "1"}});
  stall_logins();
  expect_soon("the end of the grace", [&] { return mentions(login(impatient()), "timeout"); });
}

TEST_F(StrugglingServerTest, a_delayed_refusal_gets_no_grace) {
  admin.must("ALTER SYSTEM SET shared_preload_libraries = auth_delay");
  cluster.stop(0);
  cluster.start(0);
  admin = Connection(cluster.conninfo(0, "postgres"));
  admin.must("ALTER SYSTEM SET auth_delay.milliseconds = 800");
  server_method("scram-sha-256");
  start_warm();
  // On a busy machine a login can be slow by itself.
  expect_soon("a quick login", [&] {
    const auto began = std::chrono::steady_clock::now();
    return Connection(as_ann()).ok() &&
           std::chrono::steady_clock::now() - began < std::chrono::milliseconds(400);
  });
  admin.must("ALTER ROLE ann VALID UNTIL '2001-01-01'");
  EXPECT_TRUE(mentions(login(as_ann()), kWrongPassword));
}

TEST_F(StrugglingServerTest, a_cold_pool_fills_although_every_client_gives_up) {
  start({{"auth_type", "'scram-sha-256'"}});
  stall_logins();
  EXPECT_TRUE(mentions(login(impatient()), "timeout"));
  locker.must("COMMIT");
  expect_soon("a pooled connection", [&] { return pooled_pids().starts_with('{'); });
  EXPECT_EQ(login(as_ann()), kAdmitted);
}

// The first login asks the server for its method, and a slow answer also starts a pooled login.
TEST_F(StrugglingServerTest, a_slow_question_for_the_method_is_no_failed_login) {
  start({{"num_init_children", "1"}, {"connect_timeout", "60000"}});
  admin.must("ALTER SYSTEM SET pre_auth_delay = 1");
  server_method("scram-sha-256");
  EXPECT_EQ(login(as_ann()), kAdmitted);
  weir->stop();
  EXPECT_TRUE(weir->logged("closed.service="));
  EXPECT_FALSE(weir->logged("closed.login_failed"));
}

TEST_F(StrugglingServerTest, a_statement_takes_a_free_connection_instead_of_its_slow_login) {
  start_warm({{"login_cache_ttl", "1h"}});
  std::list<Connection> holders;
  for (int i = 0; i < 2; ++i) holders.emplace_back(as_ann()).must("BEGIN; NOTIFY visit");
  stall_logins();
  Connection client(as_ann());
  const Pending write(client, "NOTIFY visit");
  expect_soon("the login", [&] { return stalled_logins() != "0"; });
  holders.front().must("COMMIT");
  EXPECT_TRUE(write.answer().ok());
}

TEST_F(StrugglingServerTest, a_child_without_a_connection_gets_a_siblings) {
  start({{"num_init_children", "4"}, {"connect_timeout", "60000"}});
  std::list<Connection> clients; // the first ones are spread over the children
  for (int i = 0; i < 8; ++i) clients.emplace_back(as_ann());
  stall_logins();
  for (Connection& client : clients) ASSERT_TRUE(Pending(client, "NOTIFY visit").answer().ok());
}

// An ordinary role leaves the reserved slots, so the server still checks passwords.
TEST_F(StrugglingServerTest, a_full_server_costs_no_pooled_connection) {
  start_warm();
  const std::string before = pooled_pids();
  std::list<SlotFiller> leaks;
  for (const char* role : {"app", "postgres"}) {
    SlotFiller& leak = leaks.emplace_back(cluster.conninfo(0, role));
    for (int i = 0; i < 5; ++i) {
      leak.fill();
      ASSERT_EQ(login(as_ann()), kAdmitted) << role;
    }
    EXPECT_EQ(pooled_pids(), before) << role;
  }
  leaks.pop_back();
  admin.must("REVOKE CONNECT ON DATABASE app FROM PUBLIC");
  expect_soon("the refusal", [&] { return !Connection(as_ann()).ok(); });
}

struct HostOutageTest : LoginFixture {};

TEST_F(HostOutageTest, no_login_waits_longer_than_server_login_wait) {
  weir = std::make_unique<Pgweir>(cluster, Settings{}, Pgweir::Unstarted{});
  weir->add_file(
      "pgweir.conf",
      "[databases]\napp = host=127.0.0.1 port=" + std::to_string(cluster.port(0)) +
          "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " + std::to_string(weir->port()) +
          "\nunix_socket_dir =\nauth_type = trust\nnum_init_children = 1\nlogin_cache_ttl = 1h\n"
          "server_login_retry = 600\nserver_login_wait = 1\npidfile = " +
          weir->pid_file());
  weir->launch();
  ASSERT_TRUE(weir->wait_ready());
  ASSERT_EQ(login(weir->conninfo()), kAdmitted);
  cluster.stop(0);
  EXPECT_TRUE(mentions(login(weir->conninfo("postgres")), "server login has been failing"));
  EXPECT_TRUE(mentions(login(weir->conninfo()), "server login has been failing"))
      << "in spite of its verdict";
  const Connection with_two_hosts(weir->conninfo() +
                                  " host=127.0.0.1,127.0.0.1 port=" + std::to_string(weir->port()) +
                                  "," + std::to_string(cluster.port(1)));
  EXPECT_TRUE(with_two_hosts.ok()) << with_two_hosts.error();
  cluster.start(0);
  expect_soon("a login", [&] { return login(weir->conninfo()) == kAdmitted; });
}

TEST_F(HostOutageTest, the_first_login_of_a_pool_gets_past_a_dead_server) {
  cluster.stop(0);
  weir = std::make_unique<Pgweir>(cluster, Settings{}, Pgweir::Unstarted{});
  const std::string port = std::to_string(weir->port());
  weir->add_file(
      "pgweir.conf",
      "[databases]\napp = host=127.0.0.1 port=" + std::to_string(cluster.port(0)) +
          "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " + port +
          "\nunix_socket_dir =\nauth_type = trust\nclient_login_timeout = 1\npidfile = " +
          weir->pid_file());
  weir->launch();
  ASSERT_TRUE(weir->wait_ready());
  const Connection with_two_hosts(weir->conninfo() + " host=127.0.0.1,127.0.0.1 port=" + port +
                                  "," + std::to_string(cluster.port(1)));
  EXPECT_TRUE(with_two_hosts.ok()) << with_two_hosts.error();
}

TEST_F(HostOutageTest, logins_report_that_the_standby_was_promoted) {
  Settings settings =
      with_host_entry(cluster, {{"login_cache_ttl", "100ms"}, {"pool_mode", "session"}});
  settings[kAnyDatabase] = "host=127.0.0.1 port=" + std::to_string(cluster.port(1));
  start(settings);
  std::list<Connection> clients; // of both children
  for (int i = 0; i < 6; ++i) clients.emplace_back(as_ann()).must("SELECT 1");
  const std::string writer = as_ann() + "target_session_attrs=read-write";
  EXPECT_TRUE(mentions(Connection(writer).error(), "read-only"));
  cluster.promote(1);
  expect_soon("a writable session", [&] { return Connection(writer).ok(); });
  for (int i = 0; i < 6; ++i) EXPECT_EQ(clients.emplace_back(writer).error(), "");
}

} // namespace
} // namespace weir::test
