// Logins that work with PgBouncer or Pgpool-II.
#include <gtest/gtest.h>

#include <csignal>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

class LoginCompatibilityTest : public testing::Test {
protected:
  void TearDown() override {
    for (const std::string& sql : cleanup) admin.must(sql);
  }

  Cluster& cluster = Cluster::shared();
  Connection admin{cluster.conninfo(0, "postgres")};
  std::vector<std::string> cleanup;
};

TEST_F(LoginCompatibilityTest, the_server_checks_the_password_of_an_unlisted_user) {
  Pgweir weir(cluster, {{"enable_pool_hba", "on"}, {"admin_users", "'weir_scram'"}},
              Pgweir::Unstarted{});
  weir.add_file("pool_hba.conf", "host all all all password\n");
  weir.start();
  const auto login = [&](const std::string& user, const std::string& password,
                         const char* database = "app") {
    return weir.conninfo(user, database) + " password='" + password + "'";
  };
  const auto is_refused = [](const std::string& conninfo) {
    return contains(Connection(conninfo).error(), "password authentication failed");
  };
  for (const std::string method : {"scram", "md5", "clear"}) {
    Connection client(login("weir_" + method, method + " secret"));
    EXPECT_EQ(client.value("SELECT current_user"), "weir_" + method);
    EXPECT_TRUE(is_refused(login("weir_" + method, "wrong")));
  }
  EXPECT_TRUE(is_refused(login("weir_trust", "any")));
  EXPECT_TRUE(is_refused(login("weir_scram", "wrong", "pgweir")));
}

TEST_F(LoginCompatibilityTest, rare_characters_in_a_password_are_normalized_as_by_the_server) {
  const std::vector<std::string> passwords{"a\u0340", "a\u0341",
                                           "\U0002F868\U0002F874\U0002F91F\U0002F95F\U0002F9BF"};
  const auto role = [](std::size_t i) { return "guest" + std::to_string(i); };
  std::string verifiers;
  for (std::size_t i = 0; i < passwords.size(); ++i) {
    admin.must("SET password_encryption = 'scram-sha-256'; CREATE ROLE " + role(i) +
               " LOGIN PASSWORD '" + passwords[i] + "'");
    cleanup.push_back("DROP ROLE " + role(i));
    verifiers += admin.value("SELECT rolname || ':' || rolpassword || chr(10) FROM pg_authid "
                             "WHERE rolname = '" +
                             role(i) + "'");
  }
  Pgweir weir(cluster, {{"auth_type", "plain"}}, Pgweir::Unstarted{});
  weir.add_file("pool_passwd", verifiers);
  weir.start();
  for (std::size_t i = 0; i < passwords.size(); ++i)
    EXPECT_EQ(Connection(weir.conninfo(role(i)) + " password=" + passwords[i]).error(), "") << i;
}

TEST_F(LoginCompatibilityTest, a_listed_user_name_may_have_more_than_63_bytes) {
  const std::string role(63, 'u');
  const std::string user = role + "@server";
  admin.must("CREATE ROLE " + role + " LOGIN");
  cleanup.push_back("DROP ROLE " + role);
  IniPgweir weir(cluster, "app = @0", "auth_type = scram-sha-256");
  weir.add_file("userlist.txt", "\"postgres\" \"boss\"\n\"" + user + "\" \"secret\"\n");
  weir.signal(SIGHUP);
  ASSERT_TRUE(expect_soon(
      "the reload", [&] { return Connection(weir.conninfo(user) + " password=secret").ok(); }));
  Connection client(weir.conninfo(user) + " password=secret");
  client.must("DO $$BEGIN PERFORM set_config('work_mem', '7MB', false); END$$");
  EXPECT_EQ(client.value("SELECT session_user || current_setting('work_mem')"), role + "7MB");
  EXPECT_FALSE(Connection(weir.conninfo(user + "2") + " password=secret").ok());
}

TEST_F(LoginCompatibilityTest, idle_session_timeout_ends_no_client_of_a_transaction_pool) {
  admin.must("CREATE ROLE guest LOGIN; ALTER ROLE guest SET idle_session_timeout = '500ms'");
  cleanup.emplace_back("DROP ROLE guest");
  const IniPgweir weir(cluster, "app = @0\nsession = @0 dbname=app pool_mode=session");
  Connection client(weir.conninfo("guest"));
  client.must("SELECT 1");
  Connection later(weir.conninfo("guest", "session") + " options='-c idle_session_timeout=900'");
  expect_soon("the end of the later session", [&] { return PQconsumeInput(later.raw()) == 0; });
  expect_soon("the end of the server connections", [&] {
    return admin.value("SELECT count(*) FROM pg_stat_activity WHERE usename = 'guest'") == "0";
  });
  EXPECT_EQ(client.value("SELECT 2"), "2");
}

TEST_F(LoginCompatibilityTest, reads_are_balanced_if_the_role_catalog_is_unreadable) {
  admin.must("REVOKE SELECT ON pg_roles, pg_database FROM PUBLIC");
  cleanup.emplace_back("GRANT SELECT ON pg_roles, pg_database TO PUBLIC");
  cluster.wait_replayed();
  Pgweir weir(cluster);
  Connection client(weir.conninfo());
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT 1"));
  EXPECT_TRUE(weir.logged("could not read the catalog for user \"app\"")) << weir.log();
}

TEST_F(LoginCompatibilityTest, application_name_is_what_the_server_would_make_of_it) {
  const Pgweir weir(cluster, {{"pool_mode", "transaction"}});
  const std::string name = " application_name='caf\xc3\xa9'";
  const std::string expected = Connection(cluster.conninfo(0) + name).parameter("application_name");
  Connection client(weir.conninfo() + name);
  EXPECT_EQ(client.parameter("application_name"), expected);
  EXPECT_EQ(client.value("SELECT current_setting('application_name')"), expected);
}

} // namespace
} // namespace weir::test
