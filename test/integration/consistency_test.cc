// Locks, DDL and lost standbys, where a read on a lagging standby would give a wrong result.
#include <gtest/gtest.h>

#include <future>

#include "test/support/pgweir.h"
#include "test/support/replay.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

const std::string kCounter = "SELECT n FROM tally";
const std::string kTotal = "SELECT count(*) FROM totals";

constexpr const char* kObjects = R"(
CREATE TABLE tally (n int); INSERT INTO tally VALUES (0);
CREATE TABLE orders (id int);
CREATE TABLE totals (id int);
CREATE FUNCTION add_total() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO totals VALUES (1); RETURN NULL; END';
CREATE FUNCTION lock_session() RETURNS void LANGUAGE plpgsql AS
  'BEGIN PERFORM pg_advisory_lock(7); END';
CREATE FUNCTION lock_transaction() RETURNS void LANGUAGE plpgsql AS
  'BEGIN PERFORM pg_advisory_xact_lock(7); END';
CREATE FUNCTION version_no() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1';
CREATE DOMAIN small AS int;
CREATE TEXT SEARCH CONFIGURATION words (COPY = simple))";
const std::string kTrigger =
    "CREATE TRIGGER add AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION add_total()";

class ConsistencyTest : public testing::TestWithParam<const char*> {
protected:
  ConsistencyTest() {
    direct_.must(kObjects);
    cluster_.wait_replayed();
  }
  static Settings with(const std::string& mode, Settings more = {}) {
    more.insert({{"causal_reads", mode}, {"pool_mode", GetParam()}});
    return more;
  }
  // Until pgweir has looked up a statement's names, its reads and writes count for everything.
  static void await_lookup(Connection& client, const std::string& sql) {
    expect_soon("the lookup of " + sql, [&] {
      const Row route = client.exec("SHOW ROUTE $route$" + sql + "$route$").rows.at(0);
      return route.at(6).value_or("").find("not known") == std::string::npos;
    });
  }

  Cluster cluster_;
  Connection direct_{cluster_.conninfo(0)};
};

INSTANTIATE_TEST_SUITE_P(Pooling, ConsistencyTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(ConsistencyTest, a_counter_under_an_advisory_lock_loses_no_update) {
  Pgweir weir(cluster_, with("", {{"disable_load_balance_on_write", "'off'"}}));
  const std::vector<std::pair<std::string, std::string>> locks = {
      {"SELECT pg_advisory_lock(7)", "SELECT pg_advisory_unlock(7)"},
      {"SELECT pg_try_advisory_lock_shared(7)", "SELECT pg_advisory_unlock_all()"},
      {"SELECT lock_session()", "SELECT pg_advisory_unlock(7)"},
      {"BEGIN; SELECT pg_advisory_xact_lock(7)", "COMMIT"},
      {"BEGIN; SELECT lock_transaction()", "COMMIT"}};
  Connection observer(weir.conninfo());
  int expected = 0;
  for (int round = 0; round < 2; ++round) { // with names unknown, then known
    for (const auto& [lock, unlock] : locks) {
      Connection client(weir.conninfo());
      ASSERT_TRUE(weir.reaches_standby(client, kCounter));
      {
        const PausedReplay paused(cluster_);
        direct_.must("UPDATE tally SET n = n + 1"); // the previous holder
        client.must(lock);
        await_lookup(observer, lock);
        EXPECT_EQ(client.value(kCounter), std::to_string(++expected)) << lock;
        client.must(unlock);
      }
      EXPECT_TRUE(weir.reaches_standby(client, kCounter)) << lock;
    }
  }
}

TEST_P(ConsistencyTest, global_includes_the_guarantee_of_session) {
  Pgweir weir(cluster_, with("global"));
  Connection client(weir.conninfo());
  const std::string insert = "INSERT INTO orders VALUES (1)";
  await_lookup(client, insert);
  ASSERT_TRUE(weir.reaches_standby(client, kTotal));
  const PausedReplay paused(cluster_);
  direct_.must(kTrigger);
  client.must(insert);
  EXPECT_EQ(client.value(kTotal), "1");
}

TEST_P(ConsistencyTest, global_covers_ddl_for_reads_without_a_table) {
  Pgweir weir(cluster_, with("global"));
  Connection writer(weir.conninfo("postgres"));
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"SELECT version_no()",
       "CREATE OR REPLACE FUNCTION version_no() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 2'"},
      {"SELECT enum_range(NULL::mood)", "ALTER TYPE mood ADD VALUE 'new'"},
      {"SELECT 100::small", "ALTER DOMAIN small ADD CHECK (VALUE < 10)"},
      {"SELECT 1 %%= 21",
       "CREATE OR REPLACE FUNCTION eq_mod(int, int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT false'"},
      {"SELECT to_tsvector('words', 'cats')",
       "ALTER TEXT SEARCH CONFIGURATION words ALTER MAPPING FOR asciiword WITH english_stem"},
      {"SELECT f_immutable(1)", "REVOKE EXECUTE ON FUNCTION f_immutable FROM PUBLIC, app"}};
  for (const auto& [read, ddl] : cases) {
    Connection reader(weir.conninfo());
    ASSERT_TRUE(weir.reaches_standby(reader, read)) << read;
    const std::string before = direct_.exec(read).text();
    const PausedReplay paused(cluster_);
    writer.must(ddl);
    await_lookup(reader, read);
    ASSERT_NE(direct_.exec(read).text(), before) << ddl;
    EXPECT_EQ(reader.exec(read).text(), direct_.exec(read).text()) << ddl;
    // Replay is still paused. The last read counts as a write while any of its names is unknown.
    EXPECT_TRUE(weir.reaches_standby(reader, "SELECT 1")) << ddl;
  }
}

TEST_P(ConsistencyTest, global_covers_an_entry_with_its_own_host) {
  Pgweir weir(cluster_, with("global"), Pgweir::Unstarted{});
  const auto entry = [&](int node) {
    return "host=localhost dbname=app port=" + std::to_string(cluster_.port(node)) + "\n";
  };
  weir.add_file("pgweir.conf", read_file(weir.config_file()) + "[databases]\nprim = " + entry(0) +
                                   "reports = " + entry(1) + "* =\n");
  weir.start();
  Connection prim(weir.conninfo("app", "prim"));
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  const std::string insert = "INSERT INTO orders VALUES (1)";
  await_lookup(writer, insert);
  ASSERT_TRUE(weir.reaches_standby(reader, kCounter));
  {
    const PausedReplay paused(cluster_);
    Connection(weir.conninfo("app", "reports")).must(kTotal);
    EXPECT_GT(weir.node_of(reader, kCounter), 0);
    prim.must("UPDATE tally SET n = 5");
    EXPECT_EQ(reader.value(kCounter), "5");
  }
  prim.must(kTrigger);
  await_lookup(writer, insert);
  ASSERT_TRUE(weir.reaches_standby(reader, kTotal));
  const PausedReplay paused(cluster_);
  writer.must(insert);
  EXPECT_EQ(reader.value(kTotal), "1");
}

TEST_P(ConsistencyTest, global_covers_a_write_that_waited_for_ddl) {
  Pgweir weir(cluster_, with("global"));
  Connection migration(weir.conninfo());
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  const std::string insert = "INSERT INTO orders VALUES (1)";
  await_lookup(writer, insert);
  migration.must("BEGIN");
  migration.must(kTrigger);
  writer.must("BEGIN");
  auto inserted = std::async(std::launch::async, [&] { writer.must(insert); });
  expect_soon("the INSERT waits", [&] {
    return direct_.value("SELECT count(*) FROM pg_locks WHERE NOT granted") == "1";
  });
  migration.must("COMMIT");
  inserted.get();
  ASSERT_TRUE(weir.reaches_standby(reader, kTotal));
  const PausedReplay paused(cluster_);
  writer.must("COMMIT");
  EXPECT_EQ(reader.value(kTotal), "1");
}

TEST_P(ConsistencyTest, a_transaction_that_loses_its_standby_does_not_go_back_in_time) {
  Pgweir weir(cluster_, with(""));
  int expected = 0;
  for (const std::string begin : {"BEGIN", "BEGIN READ ONLY"}) {
    Connection client(weir.conninfo());
    ASSERT_TRUE(weir.reaches_standby(client, kCounter));
    client.must(begin);
    const int node = weir.node_of(client, kCounter);
    ASSERT_GT(node, 0);
    const PausedReplay paused(cluster_, {3 - node});
    direct_.must("UPDATE tally SET n = n + 1");
    const std::string latest = std::to_string(++expected);
    expect_soon("the standby has the write", [&] { return client.value(kCounter) == latest; });
    cluster_.stop(node);
    EXPECT_EQ(client.value(kCounter), latest) << begin;
    EXPECT_EQ(client.value(kCounter), latest) << begin;
    client.must("COMMIT");
    EXPECT_EQ(client.value(kCounter), latest) << begin;
    cluster_.start(node);
    expect_soon("the standby is back", [&] { return shown(weir, node, "pg_status") == "up"; });
    EXPECT_TRUE(weir.reaches_standby(client, kCounter));
  }
}

} // namespace
} // namespace weir::test
