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

} // namespace
} // namespace weir::test
