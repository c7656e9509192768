// Files that PgBouncer or Pgpool-II starts with.
#include <gtest/gtest.h>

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

} // namespace
} // namespace weir::test
