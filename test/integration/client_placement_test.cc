// How new clients are distributed over the children, and counted across them.
#include <gtest/gtest.h>

#include <csignal>
#include <list>

#include "test/support/ini_fixture.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

// One column of SHOW POOL_PROCESSES, by child.
std::vector<int> of_children(const IniPgweir& weir, const std::string& name) {
  const Answer answer = weir.admin("SHOW POOL_PROCESSES");
  const auto column = std::ranges::find(answer.columns, name) - answer.columns.begin();
  std::vector<int> values;
  values.reserve(answer.rows.size());
  for (const Row& row : answer.rows)
    values.push_back(std::stoi(row.at(static_cast<std::size_t>(column)).value_or("0")));
  return values;
}

TEST(ClientPlacementTest, session_pools_of_an_entry_are_spread) {
  IniPgweir weir(Cluster::shared(), "app = @0 pool_mode=session",
                 "log_stats = 1\nstats_period = 2");
  // All clients are spread in the first second.
  expect_soon("a statistics period", [&] { return weir.logged("stats:"); });
  std::list<Connection> clients;
  for (int i = 0; i < 40; ++i) ASSERT_TRUE(clients.emplace_back(weir.conninfo()).ok());
  const std::vector<int> counts = of_children(weir, "clients");
  ASSERT_EQ(counts.size(), 2U);
  EXPECT_GE(std::min(counts[0], counts[1]), 12);
}

TEST(ClientPlacementTest, an_unused_session_pool_spreads_no_client) {
  IniPgweir weir(Cluster::shared(), "app = @0 pool_mode=transaction\napp2 = @0 pool_mode=session",
                 "log_stats = 1\nstats_period = 2");
  expect_soon("a statistics period", [&] { return weir.logged("stats:"); });
  std::list<Connection> clients;
  for (int i = 0; i < 40; ++i) ASSERT_TRUE(clients.emplace_back(weir.conninfo()).ok());
  EXPECT_GE(std::ranges::max(of_children(weir, "clients")), 28);
}

TEST(ClientPlacementTest, the_tls_clients_of_a_small_pool_share_one_child) {
  const TlsFiles tls;
  IniPgweir weir(Cluster::shared(), "app = @0 pool_size=2",
                 "num_init_children = 4\nclient_tls_sslmode = require\nclient_tls_cert_file = " +
                     tls.folder.path("proxy.crt") +
                     "\nclient_tls_key_file = " + tls.folder.path("proxy.key"));
  const std::string conninfo = weir.conninfo() + " sslmode=require";
  Connection console(conninfo + " user=postgres dbname=pgbouncer");
  std::list<Connection> clients;
  for (int i = 0; i < 12; ++i) ASSERT_TRUE(clients.emplace_back(conninfo).ok());
  const Answer rows = console.exec("SHOW POOL_PROCESSES");
  const auto column =
      static_cast<std::size_t>(std::ranges::find(rows.columns, "clients") - rows.columns.begin());
  EXPECT_EQ(std::ranges::count_if(rows.rows, [&](const Row& row) { return row.at(column) != "0"; }),
            1)
      << rows.text();
}

TEST(ClientPlacementTest, the_clients_of_a_dead_child_no_longer_count) {
  IniPgweir weir(Cluster::shared(), "app = @0 pool_mode=session",
                 "max_user_client_connections = 4");
  weir.allow_crashes();
  std::list<Connection> clients;
  const auto fill = [&] {
    for (int i = 0; i < 4; ++i) EXPECT_TRUE(clients.emplace_back(weir.conninfo()).ok());
    EXPECT_TRUE(contains(Connection(weir.conninfo()).error(), "max_user_client_connections"));
  };
  fill();
  const std::vector<pid_t> children = weir.processes_named("child");
  for (const pid_t child : children) ::kill(child, SIGKILL);
  expect_soon("both are replaced", [&] {
    return std::ranges::all_of(children, [&](pid_t child) {
      return weir.logged("(pid " + std::to_string(child) + ") was terminated");
    });
  });
  fill();
}

} // namespace
} // namespace weir::test
