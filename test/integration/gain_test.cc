// SHOW GAIN, and what keeps a gain at the size of a real installation.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

constexpr const char* kRead = "SELECT v FROM plain WHERE id = 1";

// The columns of the user app, by name.
std::map<std::string, std::string> gain_of_app(const Pgweir& weir) {
  const auto result = Connection(weir.conninfo("postgres", "pgweir")).exec("SHOW GAIN");
  const std::array names{"database",        "user",
                         "calls",           "primary_time_ms",
                         "standby_time_ms", "standby_time_pct",
                         "movable_time_ms", "own_time_ms",
                         "wait_time_ms",    "primary_reason",
                         "max_saving_pct"};
  std::map<std::string, std::string> columns;
  for (const Row& row : result.rows) {
    if (row.at(1) != "app") continue;
    for (std::size_t i = 0; i < names.size(); ++i) columns[names.at(i)] = row.at(i).value_or("");
  }
  return columns;
}

TEST(GainTest, the_primary_route_shows_what_a_transaction_would_gain) {
  Pgweir weir(Cluster::shared(), {{"route", "primary"}, {"admin_users", "'postgres'"}});
  Connection client(weir.conninfo());
  expect_soon("the lookup", [&] {
    client.must(kRead);
    return client.exec(std::string("SHOW ROUTE $$") + kRead + "$$").rows.at(0).at(2) ==
           "PrimaryRoute";
  });
  Connection(weir.conninfo("postgres", "pgweir")).must("RESET STATEMENTS");
  for (const char* sql : {"BEGIN", kRead, "COMMIT"}) client.must(sql);

  auto gain = gain_of_app(weir);
  EXPECT_EQ(gain["calls"], "3");
  EXPECT_EQ(gain["standby_time_ms"], "0.000");
  EXPECT_EQ(gain["primary_reason"], "PrimaryRoute");
  EXPECT_GT(std::stod(gain["movable_time_ms"]), 0);
  EXPECT_LT(std::stod(gain["movable_time_ms"]), std::stod(gain["primary_time_ms"]));
  EXPECT_GT(std::stod(gain["max_saving_pct"]), 0);
  EXPECT_LT(std::stod(gain["max_saving_pct"]), 100);

  Connection(weir.conninfo("postgres", "pgweir")).must("RESET STATEMENTS");
  for (const char* sql : {"BEGIN READ ONLY", kRead, "COMMIT"}) client.must(sql);
  EXPECT_EQ(gain_of_app(weir)["max_saving_pct"], "100.0");
}

TEST(GainTest, unrelated_ddl_does_not_move_a_table_with_many_partitions) {
  const Cluster cluster;
  Connection(cluster.conninfo(0)).must(R"(
      CREATE TABLE days (day int) PARTITION BY LIST (day);
      DO $$ BEGIN FOR i IN 1..250 LOOP
        EXECUTE format('CREATE TABLE day%1$s PARTITION OF days FOR VALUES IN (%1$s)', i);
      END LOOP; END $$)");
  cluster.wait_replayed();
  Pgweir weir(cluster, {{"causal_reads", "session"}});
  Connection reader(weir.conninfo());
  const std::string read = "SELECT * FROM days WHERE day = 1";
  ASSERT_TRUE(weir.reaches_standby(reader, read));
  const auto reason = [&] { return reader.exec("SHOW ROUTE $$" + read + "$$").rows.at(0).at(2); };

  Connection other(weir.conninfo());
  for (const char* sql :
       {"BEGIN", "CREATE TEMP TABLE t (a int) ON COMMIT DROP", "CREATE INDEX ON t (a)", "COMMIT",
        "DROP TABLE IF EXISTS t", "CREATE TABLE u (a int)"}) {
    other.must(sql);
    EXPECT_NE(reason(), "CatalogPending") << sql;
  }
}

} // namespace
} // namespace weir::test
