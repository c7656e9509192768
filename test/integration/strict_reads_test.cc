// causal_reads = strict and monotonic reads, with a writer that pgweir does not see.
#include <algorithm>
#include <array>
#include <csignal>
#include <future>

#include "test/support/http_port.h"
#include "test/support/lagging_reads.h"

namespace weir::test {
namespace {

using StrictReadsTest = LaggingReads;
using MonotonicReadsTest = LaggingReads;

const Settings kPatient = {{"causal_reads_timeout", "'30s'"}};

TEST_F(StrictReadsTest, every_kind_of_read_sees_an_outside_write) {
  Pgweir weir(cluster_, with("strict", {{"load_balance_repeatable_read", "on"}}));
  Connection client(weir.conninfo());
  client.must(std::string("PREPARE counter AS ") + kRead);
  const std::vector<std::pair<std::string, std::string>> reads = {
      {"", kRead},
      {"", "EXECUTE counter"},
      {"", std::string("/*pgweir: standby*/ ") + kRead},
      {"BEGIN", kRead},
      {std::string("BEGIN; ") + kRead, kRead},
      {std::string("BEGIN READ ONLY; ") + kRead, kRead},
      {"BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", kRead}};
  for (const auto& [before, sql] : reads) {
    ASSERT_TRUE(weir.reaches_standby(client, kRead));
    client.exec(before);
    const PausedReplay paused(cluster_);
    const std::string value = increment();
    EXPECT_EQ(client.value(sql), value) << before << ": " << sql;
    client.exec("COMMIT");
  }
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  const PausedReplay paused(cluster_);
  direct_.must("CREATE TABLE made_elsewhere ()");
  EXPECT_GT(weir.node_of(client, "SELECT 1"), 0);
  EXPECT_EQ(client.exec_params("SELECT to_regclass($1) IS NULL", {"made_elsewhere"}).value(), "f");
}

TEST_F(StrictReadsTest, standbys_serve_reads_after_a_wait) {
  const HttpPort http;
  Settings settings = kPatient;
  settings["http_port"] = http.number();
  Pgweir weir(cluster_, with("strict", settings));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  EXPECT_EQ(client.value("PGPOOL SHOW causal_reads"), "strict");
  EXPECT_EQ(client.exec(std::string("SHOW ROUTE '") + kRead + "'").rows.at(0).at(2), "PlainRead");
  for (const int node : {1, 2}) delay_replay(cluster_, node, "20ms");
  for (const char* begin : {"", "BEGIN"}) {
    client.exec(begin);
    for (int i = 0; i < 5; ++i) {
      const std::string value = increment();
      EXPECT_EQ(client.value(kRead + std::string(" /* waited */")), value);
    }
    client.exec("COMMIT");
  }
  const std::vector<int> nodes = weir.nodes_of("waited");
  EXPECT_GE(nodes.size(), 10U) << "an early read that fails its test runs again";
  EXPECT_EQ(std::ranges::count(nodes, 0), 0);
  const std::string count = "pgweir_causal_read_wait_seconds_count{database=\"app\"} ";
  expect_soon("the metric", [&] {
    const std::string metrics = http.get("/metrics");
    const std::size_t found = metrics.find(count);
    return found != std::string::npos && std::stoi(metrics.substr(found + count.size())) >= 10;
  });

  const PausedReplay paused(cluster_);
  increment();
  auto canceled = std::async([&] { return client.exec(kRead).sqlstate; });
  const std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> cancel(PQgetCancel(client.raw()),
                                                                  PQfreeCancel);
  expect_soon("the cancel", [&] {
    std::array<char, 256> error{};
    PQcancel(cancel.get(), error.data(), error.size());
    return canceled.wait_for(std::chrono::milliseconds(20)) == std::future_status::ready;
  });
  EXPECT_EQ(canceled.get(), "57014");
}

// The WAL writer flushes whole pages, so the standbys cannot reach the flush position.
TEST_F(StrictReadsTest, an_open_transaction_does_not_hold_reads_back) {
  Pgweir weir(cluster_, with("strict", kPatient));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  Connection admin(cluster_.conninfo(0, "postgres"));
  direct_.must("BEGIN; INSERT INTO written(v) SELECT 'open' FROM generate_series(1, 2000)");
  const std::string end = admin.value("SELECT pg_current_wal_insert_lsn() - 8192");
  expect_soon("a flush", [&] {
    return admin.value("SELECT pg_current_wal_flush_lsn() > '" + end + "'") == "t";
  });
  const PausedReplay paused(cluster_);
  EXPECT_GT(weir.node_of(client, kRead), 0);
}

TEST_F(StrictReadsTest, reads_use_the_primary_while_there_are_no_samples) {
  Pgweir weir(cluster_, with("strict"));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  const pid_t health = weir.processes_named("health").at(0);
  ::kill(health, SIGSTOP);
  for (int i = 0; i < 5; ++i) EXPECT_EQ(weir.node_of(client, kRead), 0);
  ::kill(health, SIGCONT);
  EXPECT_TRUE(weir.reaches_standby(client, kRead));

  Connection admin(cluster_.conninfo(0, "postgres"));
  admin.must("REVOKE ALL ON FUNCTION pg_current_wal_flush_lsn() FROM public");
  EXPECT_EQ(weir.node_of(client, kRead), 0);
  expect_soon("the cause", [&] {
    return weir.logged("permission denied for function pg_current_wal_flush_lsn");
  });
}

TEST_F(MonotonicReadsTest, a_client_stays_until_its_standby_has_what_it_has_read) {
  for (const char* mode : {"session", "global"}) {
    Pgweir weir(cluster_, with(mode, {{"backend_weight2", "0"}}));
    Connection client(weir.conninfo());
    for (const std::string other : {"/*pgweir: primary*/ ", "/*pgweir: node=2*/ "}) {
      ASSERT_TRUE(weir.reaches_standby(client, kRead));
      const PausedReplay paused(cluster_, {1});
      const std::string value = increment();
      expect_soon("the new value", [&] { return client.value(other + kRead) == value; });
      EXPECT_EQ(client.value(kRead), value) << mode << other;
      for (const char* sql : {"BEGIN", "SELECT 1"}) client.must(sql);
      EXPECT_EQ(client.value(kRead), value) << mode << other;
      client.must("COMMIT");
    }
    ASSERT_TRUE(weir.reaches_standby(client, kRead));
    const PausedReplay paused(cluster_, {1});
    increment();
    client.must("/*pgweir: primary*/ SELECT 1");
    EXPECT_EQ(weir.node_of(client, kRead), 1) << "the client has seen nothing on the primary";
  }
}

TEST_F(MonotonicReadsTest, a_terminated_connection_does_not_drive_clients_off_a_lagging_standby) {
  Pgweir weir(cluster_, with("session", {{"backend_weight2", "0"}}));
  Connection client(weir.conninfo());
  Connection standby(cluster_.conninfo(1, "postgres"));
  const std::string last_sample = "SELECT query_start FROM pg_stat_activity WHERE query LIKE "
                                  "'SELECT pg_catalog.pg_last_wal_replay_lsn(), %'";
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  const PausedReplay paused(cluster_, {1});
  increment();
  for (int i = 0; i < 2; ++i) {
    const std::string before = standby.value(last_sample);
    expect_soon("a sample", [&] { return standby.value(last_sample) != before; });
  }
  ASSERT_EQ(weir.node_of(client, kRead), 1);
  standby.must(
      "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'");
  client.must("SELECT 1");
  EXPECT_EQ(weir.node_of(client, kRead), 1);
}

TEST_F(MonotonicReadsTest, standbys_that_hide_their_positions_still_get_reads) {
  Connection(cluster_.conninfo(0, "postgres"))
      .must("REVOKE ALL ON FUNCTION pg_last_wal_replay_lsn() FROM public");
  cluster_.wait_replayed();
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  client.must(std::string("/*pgweir: primary*/ ") + kRead);
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
}

TEST_F(MonotonicReadsTest, a_dry_run_still_decides_for_standbys) {
  for (const char* mode : {"session", "strict"}) {
    Pgweir weir(cluster_, with(mode, {{"routing_dry_run", "on"}, {"backend_weight2", "0"}}));
    Connection client(weir.conninfo());
    expect_soon(mode, [&] {
      EXPECT_EQ(weir.node_of(client, kRead), 0);
      return weir.logged("decided: node 1 by PlainRead");
    });
  }
}

TEST_F(MonotonicReadsTest, balanced_statements_never_go_back) {
  Pgweir weir(cluster_,
              with("session", {{"statement_level_load_balance", "on"}, {"primary_weight", "1"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  delay_replay(cluster_, 2, "100ms");
  int seen = 0;
  for (int i = 0; i < 200; ++i) {
    increment();
    const int value = std::stoi(client.value(kRead));
    ASSERT_GE(value, std::exchange(seen, value));
  }
}

TEST_F(MonotonicReadsTest, a_busy_client_returns_to_a_standby_that_always_lags) {
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  for (const int node : {1, 2}) delay_replay(cluster_, node, "30ms");
  increment();
  int seen = std::stoi(client.value(std::string("/*pgweir: primary*/ ") + kRead));
  expect_soon("a read on a standby", [&] {
    for (int i = 0; i < 50; ++i) {
      increment();
      const int value = std::stoi(client.value(kRead));
      EXPECT_GE(value, std::exchange(seen, value));
    }
    return weir.node_of(client, kRead) > 0;
  });
}

} // namespace
} // namespace weir::test
