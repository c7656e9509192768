// Cursors, now() and snapshots of READ ONLY transactions on standbys.
#include <gtest/gtest.h>

#include <algorithm>
#include <span>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/replay.h"
#include "test/support/scoped_folder.h"

namespace weir::test {
namespace {

using msg::execute;
using msg::flush;
using msg::query;
using msg::sync;

const std::string kIds = "SELECT id FROM plain ORDER BY id";
const std::string kCount = "SELECT count(*) FROM written WHERE v = 'tied'";
const std::string kInsert = "INSERT INTO written (v) VALUES ('tied')";
const std::string kAsynchronousInsert = "SET LOCAL synchronous_commit = local; " + kInsert;
const std::string kRepeatable = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

std::string open_portal(const std::string& name, const std::string& sql) {
  return msg::parse("", sql) + msg::bind(name, "");
}

class StandbyTiesTest : public testing::TestWithParam<const char*> {
protected:
  void SetUp() override {
    ASSERT_TRUE(weir_.reaches_standby(client_, kIds));
    ASSERT_TRUE(weir_.reaches_standby(client_, kCount + " AND id / id - 1 = 0 AND now() = now()"));
  }
  void TearDown() override { direct_.must("DELETE FROM written WHERE v = 'tied'"); }

  // A request that ends with Flush is answered up to its message `last`.
  struct Request {
    std::string bytes;
    char last = 'Z';
  };
  void expect_direct_replies(const std::vector<Request>& requests) {
    RawClient proxied(weir_.port());
    RawClient direct(cluster_.port(0));
    for (RawClient* one : {&proxied, &direct}) one->login();
    for (const Request& request : requests) {
      for (RawClient* one : {&proxied, &direct}) one->send(request.bytes);
      ASSERT_EQ(outline(proxied.read_to(request.last)), outline(direct.read_to(request.last)))
          << "request " << &request - requests.data();
    }
  }
  bool ran_on_standby(const std::string& mark) {
    const std::vector<int> nodes = weir_.nodes_of(mark);
    return !nodes.empty() && std::ranges::count(nodes, 0) == 0;
  }
  // Counts pgweir's connections to both standbys that are idle in a transaction.
  int on_open_standbys(const std::string& aggregate = "count(*)") {
    int count = 0;
    for (const int node : {1, 2}) {
      count += std::stoi(Connection(cluster_.conninfo(node, "postgres"))
                             .value("SELECT " + aggregate +
                                    " FROM pg_stat_activity WHERE state LIKE 'idle in trans%'"));
    }
    return count;
  }

  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_,
               {{"pool_mode", GetParam()},
                {"causal_reads", "global"},
                {"causal_reads_timeout", "500"},
                {"load_balance_repeatable_read", "on"}}};
  Connection client_{weir_.conninfo()};
  Connection direct_{cluster_.conninfo(0)};
};

TEST_P(StandbyTiesTest, portals_and_cursors_stay_on_the_standby_when_the_transaction_moves) {
  for (const char* end : {"COMMIT", "ROLLBACK", "COMMIT AND CHAIN"}) {
    expect_direct_replies({
        {query("BEGIN READ ONLY")},
        {open_portal("p", kIds + " -- portal") + execute("p", 2) + sync()},
        {query("DECLARE c SCROLL CURSOR FOR " + kIds + " -- cursor")},
        {msg::describe('P', "c") + sync()},
        {query("FETCH 2 FROM c -- cursor")},
        {execute("p", 1) + sync()},
        {query("NOTIFY ties")},
        {execute("p", 1) + sync()},
        {query("SELECT pg_is_in_recovery()")},
        {query("MOVE LAST IN c; FETCH PRIOR FROM c -- cursor")},
        {query("CLOSE c -- cursor")},
        {query("DECLARE c CURSOR FOR SELECT 7")},
        {query("FETCH c")},
        {msg::parse("s", "SELECT 8") + flush(), '1'},
        {execute("p", 1) + sync()},
        {query(end)},
        {execute("p", 1) + sync()},
        {query("ROLLBACK")},
    });
  }
  EXPECT_TRUE(ran_on_standby("-- portal"));
  EXPECT_TRUE(ran_on_standby("-- cursor"));
}

TEST_P(StandbyTiesTest, a_cursor_is_described_and_follows_the_settings_after_a_move) {
  expect_direct_replies({
      {query("BEGIN READ ONLY")},
      {query("DECLARE c CURSOR FOR " + kIds + " -- described")},
      {query("NOTIFY ties")},
      {msg::parse("f", "FETCH 1 FROM c") + msg::describe('S', "f") + sync()},
      {msg::bind("", "f") + execute("") + sync()},
      {query("COMMIT")},
  });
  EXPECT_TRUE(ran_on_standby("-- described"));
  const std::string dates = "SELECT make_date(2020, 2, 1) FROM plain";
  ASSERT_TRUE(weir_.reaches_standby(client_, dates));
  client_.must("BEGIN READ ONLY");
  EXPECT_GT(weir_.node_of(client_, "DECLARE c CURSOR FOR " + dates), 0);
  client_.must("NOTIFY ties");
  client_.must("SET LOCAL datestyle = 'SQL, DMY'");
  EXPECT_EQ(client_.value("FETCH c"), "01/02/2020");
  client_.must("COMMIT");
  EXPECT_EQ(client_.value(dates), "2020-02-01");
}

TEST_P(StandbyTiesTest, work_on_one_node_is_not_idle_time_on_the_other) {
  client_.must("SET idle_in_transaction_session_timeout = '700ms'");
  client_.must("BEGIN READ ONLY");
  EXPECT_GT(weir_.node_of(client_, "DECLARE c CURSOR FOR " + kIds), 0);
  client_.must("NOTIFY ties");
  client_.must("/*pgweir: primary*/ SELECT pg_sleep(0.9)");
  EXPECT_EQ(client_.value("FETCH c"), "1");
  EXPECT_EQ(client_.value("SHOW idle_in_transaction_session_timeout"), "0");
  client_.must("COMMIT");
  EXPECT_EQ(client_.value("SHOW idle_in_transaction_session_timeout"), "700ms");
}

TEST_P(StandbyTiesTest, a_failed_fetch_fails_the_moved_transaction_and_frees_the_standby) {
  client_.must("BEGIN READ ONLY");
  client_.must("SET work_mem = '5MB'");
  EXPECT_GT(weir_.node_of(client_, "DECLARE c CURSOR FOR SELECT 1 / (id - id) FROM plain"), 0);
  client_.must("NOTIFY ties");
  EXPECT_EQ(client_.exec("FETCH c").sqlstate, "22012");
  EXPECT_EQ(client_.exec("COMMIT").tag, "ROLLBACK");
  expect_soon("the standby rolls back", [&] { return on_open_standbys() == 0; });

  for (const char* sql : {"BEGIN READ ONLY", "SET work_mem = '6MB'", "SELECT now()", "NOTIFY ties",
                          "COMMIT AND CHAIN", "COMMIT"})
    client_.must(sql);
  expect_soon("the standby rolls back", [&] { return on_open_standbys() == 0; });
  EXPECT_GT(weir_.node_of(client_, "SHOW work_mem"), 0);
  EXPECT_EQ(client_.value("SHOW work_mem"), "6MB");
}

TEST_P(StandbyTiesTest, other_cursors_stay_on_the_primary) {
  for (const auto& [begin, declare] : {std::pair{"BEGIN", "DECLARE c CURSOR FOR "},
                                       {"BEGIN READ ONLY", "DECLARE c CURSOR WITH HOLD FOR "}}) {
    client_.must(begin);
    client_.must(kIds);
    EXPECT_EQ(weir_.node_of(client_, declare + kIds), 0);
    client_.must("ROLLBACK");
  }
}

TEST_P(StandbyTiesTest, the_time_does_not_change) {
  client_.must("BEGIN READ ONLY");
  const std::string time = client_.value("SELECT CURRENT_TIMESTAMP -- time");
  EXPECT_EQ(client_.value("SELECT now() FROM vw LIMIT 1 -- time"), time); // not looked up yet
  Connection(weir_.conninfo()).must(kInsert);
  EXPECT_EQ(client_.exec("SELECT now(), (" + kCount + ") -- time").rows.at(0), (Row{time, "1"}));
  client_.must("NOTIFY ties");
  EXPECT_EQ(client_.exec_params("SELECT $1::timestamptz -- time", {"now"}).value(), time);
  EXPECT_EQ(client_.value("SELECT now() -- time"), time);
  EXPECT_TRUE(ran_on_standby("-- time"));
  client_.must("SET LOCAL app.tenant = 'late'");
  EXPECT_EQ(client_.value("SELECT current_setting('app.tenant', true)"), "late");
  client_.must("COMMIT AND CHAIN");
  EXPECT_NE(client_.value("SELECT now()"), time);
}

TEST_P(StandbyTiesTest, a_time_that_only_the_standby_has_is_an_error_on_the_primary) {
  Connection(weir_.conninfo()).must("CREATE UNLOGGED TABLE timeless AS SELECT 1 AS n");
  client_.must("BEGIN READ ONLY");
  ASSERT_GT(weir_.node_of(client_, "SELECT now()"), 0);
  EXPECT_EQ(client_.value("TABLE timeless"), "1");
  const Answer answer = client_.exec("SELECT now() FROM timeless");
  EXPECT_EQ(answer.sqlstate, "0A000");
  EXPECT_EQ(client_.exec("COMMIT").tag, "ROLLBACK");
  client_.must("/*pgweir: primary*/ BEGIN READ ONLY");
  const std::string time = client_.value("SELECT now()");
  EXPECT_EQ(client_.value("SELECT now() FROM timeless"), time);
  client_.must("COMMIT");
  direct_.must("DROP TABLE timeless");
}

TEST_P(StandbyTiesTest, a_read_beside_a_cursor_sees_newer_writes) {
  client_.must("BEGIN READ ONLY");
  EXPECT_GT(weir_.node_of(client_, "DECLARE c CURSOR FOR " + kIds), 0);
  const PausedReplay paused(cluster_);
  Connection(weir_.conninfo()).must(kAsynchronousInsert);
  EXPECT_EQ(client_.value("FETCH c"), "1");
  EXPECT_EQ(client_.value(kCount), "1");
  EXPECT_EQ(client_.value("FETCH c"), "2");
  EXPECT_EQ(client_.exec("FETCH c; NOTIFY ties").sqlstate, "0A000");
  EXPECT_EQ(client_.exec("COMMIT").tag, "ROLLBACK");
}

TEST_P(StandbyTiesTest, a_lost_standby_closes_the_connection) {
  const std::string declare = "DECLARE c CURSOR FOR " + kIds;
  for (const std::vector<std::string>& statements :
       std::vector<std::vector<std::string>>{{"BEGIN READ ONLY", declare, "FETCH c"},
                                             {"BEGIN READ ONLY", declare, "NOTIFY ties", "FETCH c"},
                                             {"BEGIN READ ONLY", "SELECT now()", "SELECT now()"},
                                             {kRepeatable, kIds, kIds}}) {
    Connection client(weir_.conninfo());
    ASSERT_TRUE(weir_.reaches_standby(client, kIds));
    for (const std::string& sql : std::span(statements).first(statements.size() - 1))
      client.must(sql);
    ASSERT_EQ(on_open_standbys("count(pg_terminate_backend(pid))"), 1) << statements[1];
    EXPECT_FALSE(client.exec(statements.back()).ok()) << statements[1];
    EXPECT_FALSE(client.ok()) << statements[1];
    expect_soon("it is gone", [&] { return on_open_standbys() == 0; });
  }
}

TEST_P(StandbyTiesTest, repeatable_read_keeps_one_snapshot) {
  client_.must(kRepeatable);
  EXPECT_GT(weir_.node_of(client_, kIds), 0);
  Connection(weir_.conninfo()).must(kInsert);
  cluster_.wait_replayed();
  EXPECT_EQ(client_.value(kCount), "0");
  EXPECT_EQ(client_.value("SELECT f_volatile(1), pg_backend_pid() FROM vw"), "1");
  EXPECT_EQ(client_.value("/*pgweir: primary*/ " + kCount), "0");
  client_.must("COMMIT; " + kInsert);
  EXPECT_EQ(client_.value(kCount), "2");

  for (const char* sql : {"SELECT pg_advisory_lock(1)", "SELECT pg_export_snapshot()",
                          "DECLARE h CURSOR WITH HOLD FOR SELECT 1", "LISTEN ties"}) {
    cluster_.wait_replayed();
    client_.must(kRepeatable);
    ASSERT_GT(weir_.node_of(client_, kIds), 0);
    EXPECT_EQ(client_.exec(sql).sqlstate, "0A000") << sql;
    client_.must("ROLLBACK");
  }
  client_.must("PGPOOL SET load_balance_repeatable_read = off");
  client_.must(kRepeatable);
  EXPECT_EQ(weir_.node_of(client_, kIds), 0);
}

TEST_P(StandbyTiesTest, repeatable_read_needs_the_writes_of_all_tables) {
  const PausedReplay paused(cluster_);
  Connection(weir_.conninfo()).must(kAsynchronousInsert);
  client_.must(kRepeatable);
  EXPECT_EQ(weir_.node_of(client_, kIds), 0);
  EXPECT_EQ(client_.value(kCount), "1");
}

TEST_P(StandbyTiesTest, code_leaves_no_state_on_the_standby) {
  client_.must(kRepeatable);
  const int node = weir_.node_of(client_, kIds);
  ASSERT_GT(node, 0);
  const std::string pid = client_.value("SELECT pg_backend_pid()");
  client_.must("DO $$BEGIN EXECUTE reverse('1 = ecart.ppa TES'); END$$");
  client_.must("COMMIT");
  client_ = Connection(weir_.conninfo());
  Connection standby(cluster_.conninfo(node, "postgres"));
  expect_soon("its connection is closed", [&] {
    return standby.value("SELECT count(*) FROM pg_stat_activity WHERE pid = " + pid) == "0";
  });
}

TEST_P(StandbyTiesTest, pg_dump_reads_unlogged_tables_and_shares_its_snapshot) {
  for (const char* jobs : {"1", "2"}) {
    const ScopedFolder folder("dump");
    const Output dump =
        run({.argv = {postgres_bin() + "/pg_dump", "-Fd", "-j", jobs, "-f", folder.path("dump"),
                      "-t", "public.plain", "-t", "unlogged_t", weir_.conninfo()},
             .environment = {},
             .output = {}});
    EXPECT_EQ(dump.code, 0) << dump.out;
  }
}

TEST_P(StandbyTiesTest, cursors_of_node_drivers_run_on_a_standby) {
  expect_direct_replies({
      // postgres.js
      {msg::parse("q", kIds + " -- flush") + msg::describe('S', "q") + flush(), 'T'},
      {msg::bind("", "q") + execute("", 2) + flush(), 's'},
      {execute("", 2) + flush(), 's'},
      {msg::close('P', "") + sync()},
      // pg-cursor
      {open_portal("C_1", kIds + " -- flush") + msg::describe('P', "C_1") + flush(), 'T'},
      {execute("C_1", 60) + flush(), 's'},
      {execute("C_1", 60) + flush(), 'C'},
      {msg::close('P', "C_1") + sync()},
      {query("BEGIN READ ONLY")},
      {open_portal("any", kIds + " -- flush") + execute("any", 1) + flush(), 's'},
      {query("NOTIFY ties")},
      {execute("any", 1) + sync()},
      {query("COMMIT")},
      // A write before the Sync.
      {open_portal("", kIds + " -- flush") + execute("", 1) + flush(), 's'},
      {open_portal("", kInsert) + execute("") + sync()},
      {open_portal("any", kIds) + execute("any", 1) + flush(), 's'},
      {open_portal("", kInsert) + execute("") + execute("any", 1) + sync()},
  });
  EXPECT_TRUE(ran_on_standby("-- flush"));
}

TEST_P(StandbyTiesTest, the_default_modes_count) {
  const auto cursor_node = [&](Connection& client) {
    client.must("BEGIN");
    const int node = weir_.node_of(client, "DECLARE c CURSOR FOR SELECT now() FROM plain");
    client.must("COMMIT");
    return node;
  };
  client_.must("SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY");
  EXPECT_GT(cursor_node(client_), 0);
  client_.must("SET default_transaction_isolation = 'repeatable read'");
  EXPECT_GT(cursor_node(client_), 0);
  for (const std::string& sql : {std::string("BEGIN READ WRITE"), kIds, kInsert}) client_.must(sql);
  client_.must("ROLLBACK");
  client_.must("RESET default_transaction_read_only");
  EXPECT_EQ(cursor_node(client_), 0);

  Connection admin(cluster_.conninfo(0, "postgres"));
  admin.must(
      "CREATE ROLE reporter LOGIN; ALTER ROLE reporter SET default_transaction_read_only = on");
  cluster_.wait_replayed();
  Connection reporter(weir_.conninfo("reporter"));
  EXPECT_TRUE(weir_.reaches_standby(reporter, kIds));
  EXPECT_GT(cursor_node(reporter), 0);
  admin.must("DROP ROLE reporter");
}

INSTANTIATE_TEST_SUITE_P(Modes, StandbyTiesTest, testing::Values("transaction", "session"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
