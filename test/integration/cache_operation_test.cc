// The query cache when something is missing, full, slow or replaced, and its metrics.
#include <fmt/format.h>

#include <deque>
#include <set>

#include "test/support/cache_fixture.h"
#include "test/support/http_port.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

constexpr const char* kIds = "SELECT id FROM t";

using CacheOperationTest = CacheFixture;

TEST_F(CacheOperationTest, without_wal_positions_show_route_says_that_standbys_supply_nothing) {
  start({{"sr_check_user", "''"},
         {"health_check_user", "''"},
         {"health_check_period", "0"},
         {"causal_reads", "off"},
         {"num_init_children", "1"}});
  Connection client = connect();
  expect_soon("the reason", [&] {
    client.must(kIds);
    return contains(verdict(client, kIds), "only the primary's results are stored");
  });
  for (int i = 0; i < 10; ++i) EXPECT_FALSE(is_hit(client, kIds));
  EXPECT_EQ(client.value(kIds), "1");
}

TEST_F(CacheOperationTest, children_share_the_memory_limit) {
  constexpr long kLimit = 400L * 1024;
  start({{"memqcache_total_size", "400kB"}, {"load_balance_mode", "off"}});
  std::deque<Connection> clients;
  Connection console(weir_->conninfo("postgres", "pgweir"));
  expect_soon("clients in both children", [&] {
    clients.push_back(connect());
    const Answer shown = console.exec("SHOW CLIENTS");
    const auto column = std::ranges::find(shown.columns, "child") - shown.columns.begin();
    std::set<std::optional<std::string>> children;
    for (const Row& row : shown.rows) {
      if (row.at(1) == "app") children.insert(row.at(static_cast<std::size_t>(column)));
    }
    return children.size() == 2;
  });
  for (int size = 10'000; size < 10'060; ++size) {
    for (Connection& client : clients)
      cached(client, fmt::format("SELECT repeat('x', {}) FROM t", size));
  }
  EXPECT_LE(counter("used_cache_entries_size"), kLimit + (kLimit / 10));
  EXPECT_GT(counter("used_cache_entries_size"), kLimit / 2);
}

TEST_F(CacheOperationTest, a_client_stops_waiting_for_a_fetch_that_hangs) {
  start({{"load_balance_mode", "off"}, {"num_init_children", "1"}});
  Connection first = connect();
  Connection second = connect();
  cached(first, kIds);
  direct_.must("BEGIN; LOCK t");
  const auto blocked = [&] {
    return server_.value(
        "SELECT count(*) FROM pg_locks WHERE relation = 'qc.t'::regclass AND NOT granted");
  };
  for (Connection* client : {&first, &second})
    PQsendQuery(client->raw(), "SELECT id AS other FROM t");
  expect_soon("both ask the server", [&] { return blocked() == "2"; });
  direct_.must("COMMIT");
  for (Connection* client : {&first, &second})
    EXPECT_EQ(to_answer(ResultPtr(PQgetResult(client->raw())).get()).value(), "1");
}

TEST_F(CacheOperationTest, the_metrics_count_hits_and_entries) {
  const HttpPort http;
  start({{"http_port", http.number()}, {"num_init_children", "1"}});
  Connection client = connect();
  cached(client, kIds);
  for (const auto& [metric, column] :
       {std::pair{"hits_total", "num_cache_hits"}, std::pair{"misses_total", "num_selects"},
        std::pair{"entries", "num_cache_entries"}, std::pair{"bytes", "used_cache_entries_size"}}) {
    const long value = counter(column);
    EXPECT_GT(value, 0) << column;
    const std::string line = fmt::format("\npgweir_query_cache_{} {}\n", metric, value);
    expect_soon(line, [&] { return http.replies("/metrics", line); });
  }
}

TEST(CacheFailoverTest, a_write_that_the_new_primary_lacks_is_no_longer_served) {
  Cluster cluster;
  Connection(cluster.conninfo(0)).must("CREATE TABLE kept AS SELECT 1 AS id");
  cluster.wait_replayed();
  const Pgweir weir(cluster, {{"memory_cache_enabled", "on"},
                              {"memqcache_max_staleness", "0"},
                              {"pool_mode", "transaction"},
                              {"load_balance_mode", "off"},
                              {"health_check_period", "1"},
                              {"num_init_children", "1"}});
  Connection client(weir.conninfo());
  cluster.stop(2);
  cluster.stop(1);
  client.must("UPDATE kept SET id = 2");
  expect_soon("a hit", [&] {
    EXPECT_EQ(client.value("TABLE kept"), "2");
    return shown(weir, 0, "num_cache_hits", "SHOW POOL_CACHE") != "0";
  });
  cluster.kill_hard(0);
  cluster.start(1);
  cluster.promote(1);
  // SHOW POOL_NODES reports the server's role before pgweir sends statements there.
  expect_soon("the new primary",
              [&] { return client.exec("SELECT pg_is_in_recovery()").value() == "f"; });
  EXPECT_EQ(client.value("TABLE kept"), "1");
}

class CacheSettingsTest : public CacheFixture {};

TEST_F(CacheSettingsTest, a_read_with_a_short_timeout_does_not_wait_for_anothers_result) {
  start({{"num_init_children", "1"}, {"load_balance_mode", "off"}});
  std::array clients{connect(), connect()};
  for (Connection& client : clients) client.must("SET lock_timeout = 1500");
  cached(clients[0], "TABLE t");
  direct_.must("BEGIN; LOCK t");
  const Pending first(clients[0], "SELECT id FROM t");
  const Pending second(clients[1], "SELECT id FROM t");
  expect_soon("both on the server", [&] {
    return server_.value("SELECT count(*) FROM pg_locks WHERE NOT granted") == "2";
  });
  direct_.must("COMMIT");
}

} // namespace
} // namespace weir::test
