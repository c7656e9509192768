// The results that monitoring tools for PgBouncer and Pgpool-II depend on.
#include <gtest/gtest.h>

#include <fstream>
#include <list>
#include <map>
#include <sstream>

#include "test/support/ini_fixture.h"
#include "test/support/paths.h"
#include "test/support/pcp_operator.h"
#include "test/support/shown.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

struct Expected {
  std::string command;
  std::string columns;
  std::string keys;
};

std::vector<Expected> expected_of(const std::string& program) {
  std::vector<Expected> all;
  std::ifstream table(source_dir() + "/test/tables/show_columns.tsv");
  for (std::string line; std::getline(table, line);) {
    if (!line.starts_with(program + "\t")) continue;
    std::istringstream fields(line.substr(program.size() + 1));
    Expected& one = all.emplace_back();
    for (std::string* field : {&one.command, &one.columns, &one.keys})
      std::getline(fields, *field, '\t');
  }
  EXPECT_FALSE(all.empty());
  return all;
}

// In the table's notation.
std::string columns_of(const PGresult* result) {
  const std::map<Oid, std::string> types{
      {25, ""}, {23, ":int4"}, {20, ":int8"}, {1700, ":numeric"}, {17, ":bytea"}};
  std::string text;
  for (int i = 0; i < PQnfields(result); ++i)
    text += (i > 0 ? " " : "") + (PQfname(result, i) + types.at(PQftype(result, i)));
  return text;
}

std::string keys_of(const Answer& answer) {
  std::string text;
  for (const Row& row : answer.rows) text += (text.empty() ? "" : " ") + row.front().value_or("");
  return text;
}

// In the simple protocol, for Describe, and in the extended protocol.
void expect_exact_results(Connection& client, const std::string& program) {
  for (const Expected& expected : expected_of(program)) {
    SCOPED_TRACE(expected.command);
    const std::string command = "SHOW " + expected.command;
    const ResultPtr result(PQexec(client.raw(), command.c_str()));
    EXPECT_EQ(columns_of(result.get()), expected.columns);
    if (!expected.keys.empty()) {
      EXPECT_EQ(keys_of(to_answer(result.get())), expected.keys);
    }
    client.prepare("", command);
    EXPECT_EQ(columns_of(ResultPtr(PQdescribePrepared(client.raw(), "")).get()), expected.columns);
    EXPECT_EQ(client.exec_prepared("", {}).columns, to_answer(result.get()).columns);
  }
}

std::ptrdiff_t count_rows(const Answer& answer, const std::string& column,
                          const std::string& value) {
  const auto index =
      static_cast<std::size_t>(std::ranges::find(answer.columns, column) - answer.columns.begin());
  return std::ranges::count_if(answer.rows, [&](const Row& row) { return row.at(index) == value; });
}

TEST(ExactShowTest, a_pgbouncer_ini_selects_pgbouncers_results) {
  const IniPgweir weir(
      Cluster::shared(),
      "app = @0 load_balance_hosts=disable\nhosts = host=127.0.0.1,127.0.0.1 user=forced");
  Connection console(weir.conninfo("postgres", "pgbouncer"));
  expect_exact_results(console, "pgbouncer");

  Connection extended(weir.conninfo("app", "pgweir"));
  EXPECT_EQ(extended.exec("SHOW POOLS").columns.size(), 24U);
  EXPECT_EQ(extended.exec("SHOW STATS").columns.back(), "total_requests");
  EXPECT_EQ(count_rows(extended.exec("SHOW CONFIG"), "key", "num_init_children"), 1);
  EXPECT_TRUE(console.exec("SHOW LEASES").ok());

  Connection client(weir.conninfo());
  client.must("SELECT 1");
  EXPECT_EQ(keys_of(console.exec("SHOW DATABASES")), "app hosts pgbouncer");
  EXPECT_EQ(keys_of(console.exec("SHOW STATS")), "app pgbouncer");
  EXPECT_EQ(keys_of(console.exec("SHOW USERS")), "app forced guest pgbouncer postgres");
  const Answer pools = console.exec("SHOW POOLS");
  ASSERT_EQ(keys_of(pools), "app pgbouncer");
  EXPECT_EQ(pools.rows[1][1], "pgbouncer");
  EXPECT_EQ(pools.rows[1][2], "2");
  EXPECT_EQ(count_rows(console.exec("SHOW CLIENTS"), "state", "idle"), 3);
  EXPECT_EQ(weir.cell("LISTS", "list", "users", "items"), "5");
  EXPECT_EQ(weir.cell("LISTS", "list", "used_servers", "items"),
            std::to_string(console.exec("SHOW SERVERS").rows.size()));
  EXPECT_EQ(weir.cell("DATABASES", "name", "app", "load_balance_hosts"), "");
  EXPECT_EQ(weir.cell("DATABASES", "name", "hosts", "load_balance_hosts"), "round-robin");
  EXPECT_EQ(weir.cell("DATABASES", "name", "pgbouncer", "server_lifetime"), "3600");
  EXPECT_STREQ(PQcmdStatus(ResultPtr(PQexec(console.raw(), "SET default_pool_size TO 7")).get()),
               "SET default_pool_size=7");
}

TEST(ExactShowTest, other_files_need_the_parameter) {
  Pgweir weir(Cluster::shared(), {{"admin_users", "'postgres'"}});
  Connection console(weir.conninfo("postgres", "pgbouncer"));
  Connection client(weir.conninfo());
  EXPECT_EQ(console.exec("SHOW POOLS").columns.size(), 24U);
  EXPECT_EQ(client.exec("SHOW POOL_NODES").columns.size(), 17U);
  EXPECT_EQ(client.exec("SHOW POOL_PROCESSES").rows.size(), 2U);

  console.must("SET exact_show_columns = on");
  expect_exact_results(console, "pgbouncer");
  expect_exact_results(client, "pgpool");
  EXPECT_EQ(keys_of(console.exec("SHOW DATABASES")), "app pgbouncer");
  Connection extended(weir.conninfo("postgres", "pgweir"));
  EXPECT_EQ(extended.exec("SHOW POOLS").columns.size(), 24U);
  EXPECT_EQ(extended.exec("SHOW POOL_NODES").columns.size(), 17U);
}

TEST(ExactShowTest, used_and_free_slots_have_rows) {
  const Pgweir weir(
      Cluster::shared(),
      {{"exact_show_columns", "on"}, {"max_client_conn", "36"}, {"admin_users", "'postgres'"}});
  std::list<Connection> clients;
  for (int i = 0; i < 6; ++i) clients.emplace_back(weir.conninfo()).must("SELECT 1");
  expect_soon("6 of 36 client slots", [&] {
    const Answer slots = clients.front().exec("SHOW POOL_PROCESSES");
    return count_rows(slots, "username", "app") == 6 && count_rows(slots, "username", "") == 30;
  });

  Connection console(weir.conninfo("postgres", "pgweir"));
  const Answer slots = clients.front().exec("SHOW POOL_POOLS");
  EXPECT_EQ(count_rows(slots, "username", "app"), std::ssize(console.exec("SHOW POOL_POOLS").rows));
  for (const Row& node : console.exec("SHOW POOL_NODES").rows)
    EXPECT_EQ(std::to_string(count_rows(slots, "backend_id", *node.front())), node.back());

  console.must("SET max_client_conn = 0");
  EXPECT_EQ(clients.front().exec("SHOW POOL_PROCESSES").rows.size(), 10'000U);
}

TEST(ExactShowTest, the_cache_is_empty_and_unused_nodes_are_up) {
  const Pgweir weir(Cluster::shared(), {{"backend_weight2", "0"}});
  EXPECT_EQ(Connection(weir.conninfo()).exec("SHOW POOL_CACHE").rows,
            (std::vector<Row>{{"0", "0", "0.00", "0", "0", "0", "0", "0", "0"}}));
  EXPECT_EQ(shown(weir, 2, "status"), "up");
}

TEST(ExactShowTest, the_log_names_the_default_pcp_format) {
  Pgweir weir(Cluster::shared(), {{"exact_show_columns", "on"}}, Pgweir::Unstarted{});
  enable_pcp(weir);
  weir.start();
  EXPECT_TRUE(contains(run_pcp(weir, {"pcp_node_info", "-n", "2"}).out, " up up standby "));
  expect_soon("the hint",
              [&] { return weir.logged("PCP replies have the format of Pgpool-II 4.3"); });
}

TEST(ExactShowTest, an_empty_pool_keeps_its_row) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection console(weir.conninfo("postgres", "pgbouncer"));
  Connection additions(weir.conninfo("postgres", "pgweir"));
  ASSERT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  console.exec("RECONNECT");
  expect_soon("an empty pool",
              [&] { return !contains(keys_of(additions.exec("SHOW POOLS")), "app"); });
  EXPECT_EQ(keys_of(console.exec("SHOW POOLS")), "app pgbouncer");
}

TEST(ExactShowTest, only_a_pause_by_name_marks_a_database) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection console(weir.conninfo("postgres", "pgbouncer"));
  console.exec("PAUSE");
  EXPECT_EQ(weir.cell("DATABASES", "name", "app", "paused"), "0");
  console.exec("RESUME");
  console.exec("PAUSE app");
  EXPECT_EQ(weir.cell("DATABASES", "name", "app", "paused"), "1");
}

TEST(ExactShowTest, a_new_session_has_a_load_balance_node) {
  Pgweir weir(Cluster::shared(), {{"exact_show_columns", "on"}});
  const Answer nodes = Connection(weir.conninfo()).exec("SHOW POOL_NODES");
  const auto column = static_cast<std::size_t>(
      std::ranges::find(nodes.columns, "load_balance_node") - nodes.columns.begin());
  EXPECT_EQ(
      std::ranges::count_if(nodes.rows, [&](const Row& row) { return row.at(column) == "true"; }),
      1)
      << nodes.text();
}

TEST(ExactShowTest, the_reserve_pool_can_have_its_old_name) {
  const IniPgweir weir(Cluster::shared(), "app = @0 reserve_pool=3",
                       "show_reserve_pool_as = reserve_pool");
  EXPECT_EQ(weir.admin("SHOW DATABASES").columns.size(), 17U);
  EXPECT_EQ(weir.cell("DATABASES", "name", "app", "reserve_pool"), "3");
  EXPECT_EQ(weir.cell("DATABASES", "name", "pgbouncer", "reserve_pool"), "0");
}

TEST(ExactShowTest, the_login_counts_can_be_left_out) {
  IniPgweir weir(Cluster::shared(), "app = @0", "show_login_counts = off");
  Connection console(weir.conninfo("postgres", "pgbouncer"));
  EXPECT_EQ(console.exec("SHOW STATS").columns.size(), 23U);
  EXPECT_EQ(console.exec("SHOW TOTALS").rows.size(), 22U);
}

} // namespace
} // namespace weir::test
