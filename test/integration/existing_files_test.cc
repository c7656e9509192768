// Files that PgBouncer or Pgpool-II starts with.
#include <gtest/gtest.h>

#include <list>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

TEST(ExistingFilesTest, a_pgpool_conf_with_unknown_names_and_a_shared_hba_file_serves) {
  Pgweir weir(Cluster::shared(), {{"enable_pool_hba", "on"}}, Pgweir::Unstarted{});
  weir.add_file("pgpool.conf", read_file(weir.config_file()) + "connection_lifetime = 5\n");
  weir.add_file("pool_hba.conf",
                "host app2 all 127.0.0.1/32 ident\nhost postgres +staff all reject\n"
                "include_if_exists none.conf\nhost all all 0/0 trust\n");
  weir.launch_with({"-n", "-f", "pgpool.conf"});
  ASSERT_TRUE(weir.wait_ready()) << weir.log();
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  EXPECT_TRUE(contains(Connection(weir.conninfo("app", "app2")).error(), "HBA rule in line 1"));
  EXPECT_TRUE(contains(Connection(weir.conninfo("app", "postgres")).error(), "HBA rule in line 2"));
  EXPECT_TRUE(weir.logged("did you mean \"connection_life_time\"?")) << weir.log();
  EXPECT_TRUE(weir.logged("pool_hba.conf:1: the authentication method \"ident\""));
}

TEST(ExistingFilesTest, a_pgbouncer_ini_reloads_rules_that_pgbouncer_skips) {
  const IniPgweir weir(Cluster::shared(), "app = @0", "stats_period = 0");
  weir.add_file("hba", "; the shop\nhost all guest 127.0.0.1/32 gss\nlocal all all peer map=none\n"
                       "host all all 127.0.0.0/8 trust\n");
  weir.write_ini("app = @0", "stats_period = 0\nauth_type = hba\nauth_hba_file = hba");
  weir.must("RELOAD");
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  EXPECT_TRUE(contains(Connection(weir.conninfo("guest")).error(), "HBA rule in line 2"));
  EXPECT_FALSE(Connection(weir.socket_conninfo()).ok());
  EXPECT_TRUE(expect_soon("a counted query", [&] {
    return std::stoi("0" + weir.cell("STATS", "database", "app", "total_query_count")) > 0;
  }));
  EXPECT_FALSE(weir.logged("stats:"));
}

TEST(ExistingFilesTest, a_renamed_pgpool_conf_keeps_its_routing_and_lists_its_differences) {
  Pgweir weir(Cluster::shared(), {{"dialect", "pgpool"},
                                  {"log_statement", "'ddl'"},
                                  {"auto_promote", ""},
                                  {"backend_weight1", "1"}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, "SELECT 1"));
  EXPECT_EQ(weir.node_of(client, "/* current */ SELECT 1"), 0);

  weir.add_file("pcp.conf", "op:'5ebe2294ecd0e0f08eab7690d2a6ee69'\n");
  give_to_server_user(weir.folder() + "/pcp.conf");
  SpawnOptions check;
  check.argv = {weir.binary(), "--check-config", weir.config_file()};
  const Output output = run(check);
  EXPECT_EQ(output.code, 0);
  for (const char* part : {"log_statement: \"ddl\" is not a Boolean value; use on or off; using on",
                           "pcp.conf:1: no PCP login can use this line", "auto_promote is not set",
                           "differences from Pgpool-II"})
    EXPECT_TRUE(contains(output.out, part)) << part << '\n' << output.out;
}

TEST(ExistingFilesTest, pgpools_connect_timeout_does_not_limit_a_login) {
  const Cluster cluster;
  Connection admin(cluster.conninfo(0, "postgres"));
  admin.must("ALTER SYSTEM SET pre_auth_delay = 1");
  admin.must("SELECT pg_reload_conf()");
  Pgweir weir(cluster,
              {{"dialect", "pgpool"}, {"connect_timeout", "10"}, {"health_check_timeout", "20"}});
  Connection client(weir.conninfo());
  EXPECT_EQ(client.value("/*pgweir: primary*/ SHOW pre_auth_delay"), "1s");
  EXPECT_FALSE(weir.logged("no response")) << weir.log();
}

TEST(ExistingFilesTest, the_log_names_listeners_as_soon_as_they_fill_a_pool) {
  const IniPgweir weir(Cluster::shared(), "app = @0", "default_pool_size = 3");
  const std::string warning = "clients that have run LISTEN hold all 3 server connections of user "
                              "\"app\" to database \"app\", so other clients must wait; set "
                              "shared_listen = on";
  std::list<Connection> listeners;
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(weir.logged("have run LISTEN"));
    listeners.emplace_back(weir.conninfo()).must("LISTEN jobs");
  }
  expect_soon("the warning", [&] { return weir.logged(warning); });
}

} // namespace
} // namespace weir::test
