// SHOW STATEMENTS with far more statements than it has rows.
#include <algorithm>

#include "test/support/raw_client.h"
#include "test/support/statement_stats_fixture.h"

namespace weir::test {
namespace {

TEST_F(StatementStatsTest, the_most_expensive_stay_among_a_million) {
  start();
  console_->must("SET log_per_node_statement = off");
  RawClient raw(weir_->port());
  raw.login();
  for (int round = 0; round < 10'000; ++round) {
    if (round % 500 == 0)
      raw.ask(msg::query("SELECT pg_sleep(0.1) AS slow" + std::to_string(round)));
    std::string queries = msg::query("SELECT 1 AS frequent");
    for (int i = 0; i < 100; ++i)
      queries += msg::query("SELECT 1 AS c" + std::to_string((round * 100) + i));
    raw.send(queries);
    for (int i = 0; i <= 100; ++i) raw.read_to_ready();
  }
  std::vector<StatsRow> rows = show("STATEMENTS");
  EXPECT_LE(rows.size(), 1001U);
  EXPECT_EQ(std::ranges::count_if(rows, [](StatsRow row) { return has(row["statement"], "slow"); }),
            20);
  EXPECT_GT(std::stoi(row_with("frequent")["calls"]), 9000);
  int calls = 0;
  for (StatsRow& row : rows) calls += std::stoi(row["calls"]);
  EXPECT_EQ(calls, 1'010'020);
}

} // namespace
} // namespace weir::test
