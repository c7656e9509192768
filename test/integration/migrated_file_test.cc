// Procedures and settings that work with PgBouncer work with its file in pgweir.
#include <fmt/format.h>

#include <list>

#include "test/support/ini_fixture.h"
#include "test/support/ldap_server.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

int pooled_connections(Connection& server) {
  return std::stoi(server.value("SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'"));
}

TEST(MigratedFileTest, min_pool_size_is_not_kept_for_a_pool_without_clients) {
  const Cluster cluster;
  const IniPgweir weir(cluster, "left = @0 dbname=postgres\nstays = @0 dbname=app",
                       "min_pool_size = 9");
  Connection server(cluster.conninfo(0, "postgres"));
  Connection(weir.conninfo("app", "left")).must("SELECT 1");
  Connection client(weir.conninfo("app", "stays"));
  client.must("SELECT 1");
  expect_soon("the pool with a client is filled",
              [&] { return weir.cell("POOLS", "database", "stays", "sv_idle") == "9"; });
  EXPECT_LT(pooled_connections(server), 18);
}

TEST(MigratedFileTest, idle_connections_of_another_entry_give_way_on_a_full_server) {
  Cluster cluster;
  Connection(cluster.conninfo(0, "postgres")).must("ALTER SYSTEM SET max_connections = 12");
  cluster.stop(0);
  cluster.start(0);
  const IniPgweir weir(cluster, "* = @0", "min_pool_size = 20");
  Connection first(weir.conninfo("app", "app"));
  first.must("SELECT 1");
  expect_soon("the server is full", [&] { return weir.logged("connection slots"); });
  std::list<Connection> others;
  for (int i = 0; i < 4; ++i) {
    others.emplace_back(weir.conninfo("app", "postgres")).must("BEGIN");
    others.back().must("SELECT 1");
  }
}

TEST(MigratedFileTest, an_idle_pinned_client_holds_up_no_command_or_signal) {
  const std::pair<const char*, const char*> pins[] = {
      {"CREATE TEMP TABLE cart (i int)", "temporary"},
      {"LISTEN jobs", "LISTEN"},
      {"SELECT pg_advisory_lock(1)", "advisory"}};
  for (const std::string command : {"PAUSE", "PAUSE app", "WAIT_CLOSE", "SIGUSR1", "SIGINT"}) {
    IniPgweir weir(Cluster::shared(), "app = @0");
    std::list<Connection> pinned;
    for (const auto& [sql, name] : pins) pinned.emplace_back(weir.conninfo()).must(sql);
    Connection working(weir.conninfo());
    working.must("BEGIN");
    working.must("SELECT 1");
    Connection console(weir.conninfo("postgres", "pgbouncer"));
    for (const char* other :
         {"SUSPEND", "RESUME", "RELOAD", "DISABLE app", "ENABLE app", "RECONNECT"})
      console.must(other);
    for (Connection& client : pinned) client.must("SELECT 1");

    std::optional<Pending> waiting;
    if (command.starts_with("SIG")) {
      weir.signal(command == "SIGINT" ? SIGINT : SIGUSR1);
    } else {
      waiting.emplace(console, command);
    }
    for (auto client = pinned.begin(); const auto& [sql, name] : pins) {
      expect_soon(command + " ends the pin", [&] { return PQconsumeInput(client->raw()) == 0; });
      EXPECT_TRUE(weir.logged(name)) << weir.log();
      ++client;
    }
    EXPECT_EQ(working.exec("COMMIT").tag, "COMMIT") << command;
    if (waiting) {
      EXPECT_TRUE(waiting->answer().ok()) << command;
    }
    if (command == "SIGINT") {
      EXPECT_EQ(weir.wait_end(), 0);
    }
  }
}

TEST(MigratedFileTest, after_an_ldap_login_the_server_gets_the_password_of_the_client) {
  const Cluster cluster;
  const LdapServer ldap(std::map<std::string, std::string>{{"app", "current"}});
  Connection server(cluster.conninfo(0, "postgres"));
  write_file(server.value("SHOW hba_file"), "host all postgres 127.0.0.1/32 trust\n"
                                            "host all app 127.0.0.1/32 ldap " +
                                                ldap.search_options() + "\n");
  server.must("SELECT pg_reload_conf()");
  expect_soon("the server asks", [&] { return !Connection(cluster.conninfo(0)).ok(); });
  const IniPgweir weir(cluster, "app = @0",
                       "auth_type = ldap\nauth_ldap_options = " + ldap.search_options());
  Connection client(weir.conninfo() + " password=current");
  ASSERT_TRUE(client.ok()) << client.error();
  EXPECT_EQ(client.value("SELECT current_user"), "app");
}

} // namespace
} // namespace weir::test
