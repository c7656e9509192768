// SHOW STATEMENTS, SHOW ADVICE and log_min_duration_statement.
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <map>

#include "test/support/pending.h"
#include "test/support/raw_client.h"
#include "test/support/statement_stats_fixture.h"

namespace weir::test {
namespace {

TEST_F(StatementStatsTest, every_protocol_and_every_child_adds_to_one_row) {
  start({{"pool_mode", "session"}}); // spreads the clients over both children
  std::vector<std::unique_ptr<Connection>> clients;
  for (int i = 0; i < 6; ++i) {
    Connection& client = *clients.emplace_back(std::make_unique<Connection>(weir_->conninfo()));
    client.must("SELECT v FROM plain WHERE id = " + std::to_string(i + 1) + " -- comment");
    ASSERT_TRUE(client.exec_params(kReadText, {"2"}).ok());
    ASSERT_TRUE(client.prepare("s", kReadText).ok());
    ASSERT_TRUE(client.exec_prepared("s", {"3"}).ok());
    ASSERT_TRUE(client.exec_prepared("s", {"-1"}).ok());
  }
  std::vector<StatsRow> rows = show("STATEMENTS");
  ASSERT_EQ(rows.size(), 1U);
  StatsRow& row = rows.front();
  EXPECT_EQ(row["statement"], kReadText);
  EXPECT_EQ(row["database"] + row["user"], "appapp");
  EXPECT_EQ(row["calls"], "24");
  EXPECT_EQ(row["rows"], "18");
  EXPECT_EQ(row["errors"], "0");
  EXPECT_EQ(row["standby_pct"], "100.0");
  EXPECT_EQ(row["primary_reason"], "");
  EXPECT_GT(std::stod(row["mean_time_ms"]), 0);
  EXPECT_TRUE(show("ADVICE").empty());

  Connection(weir_->conninfo("postgres")).must(kRead);
  Connection(weir_->conninfo("app", "app2")).must(kRead);
  EXPECT_EQ(show("STATEMENTS").size(), 3U);
  console_->must("RESET STATEMENTS");
  EXPECT_TRUE(show("STATEMENTS").empty());
}

TEST_F(StatementStatsTest, rows_and_bytes_are_those_that_the_client_receives) {
  start();
  RawClient raw(weir_->port());
  raw.login();
  for (const int count : {3, 20000}) { // a reply in one piece, and one in many
    console_->must("RESET STATEMENTS");
    std::size_t bytes = 0;
    for (const Message& message :
         raw.ask(msg::query("SELECT generate_series(1, " + std::to_string(count) + ")")))
      bytes += message.body.size() + 5;
    StatsRow row = row_with("generate_series");
    EXPECT_EQ(row["rows"], std::to_string(count));
    EXPECT_EQ(row["bytes"], std::to_string(bytes));
  }
  client_->must("INSERT INTO written(v) VALUES ('a'), ('b'), ('c')");
  EXPECT_EQ(row_with("INSERT INTO written(v) VALUES ($1)")["rows"], "3");

  // A portal that is read in pieces, without a Sync.
  raw.send(msg::parse("", "SELECT id FROM plain") + msg::bind("", "") + msg::execute("", 7) +
           msg::flush());
  raw.read_to('s');
  EXPECT_EQ(row_with("SELECT id FROM plain")["rows"], "7");
}

TEST_F(StatementStatsTest, an_error_counts_for_the_statement_that_failed) {
  start();
  const auto run = [](const std::string& sql) {
    return msg::parse("", sql) + msg::bind("", "") + msg::execute("");
  };
  RawClient raw(weir_->port());
  raw.login();
  raw.send(run("INSERT INTO written(v) VALUES ('x')") + run("SELECT 1 / 0 AS fails") +
           run("SELECT 1 AS skipped") + msg::sync() + run("SELECT 1 AS later") + msg::sync());
  raw.read_to_ready();
  raw.read_to_ready();
  EXPECT_EQ(row_with("INSERT")["errors"], "0");
  EXPECT_EQ(row_with("fails")["errors"], "1");
  EXPECT_TRUE(row_with("skipped").empty());
  EXPECT_EQ(row_with("later")["calls"] + row_with("later")["errors"], "10");

  EXPECT_FALSE(client_->prepare("p", "SELECT nothing FROM plain").ok());
  EXPECT_EQ(row_with("nothing")["errors"], "1");
}

TEST_F(StatementStatsTest, no_value_or_comment_is_shown_or_logged) {
  start({{"log_min_duration_statement", "0"}});
  console_->must("SET log_per_node_statement = off");
  const std::vector<std::string> statements{
      "SELECT 'secret', E'\\'secret', $x$secret$x$, 424242 /* secret */ -- secret",
      "SET app.token = 'secret'; SELECT 1",
      "SET application_name TO secret",
      "SELECT 'it's a secret'",
      "ALTER ROLE no_such_role PASSWORD 'secret'",
      "SELECT 1 FROM plain WHERE v = '" + std::string(70000, 'x') + "secret'",
      "SET standard_conforming_strings = off",
      "SELECT 'a\\' secret '"};
  for (const std::string& sql : statements) client_->exec(sql);
  EXPECT_EQ(row_with("64 kB")["statement"], "(SELECT of more than 64 kB on plain)");
  EXPECT_EQ(row_with("not analyzed")["calls"], "1");
  const std::string shown = console_->exec("SHOW STATEMENTS").text() +
                            console_->exec("SHOW ADVICE").text() + weir_->log();
  EXPECT_TRUE(has(weir_->log(), "failed statement: ALTER ROLE no_such_role PASSWORD $1"));
  EXPECT_FALSE(has(shown, "secret") || has(shown, "424242 ")) << shown;
}

TEST_F(StatementStatsTest, server_time_and_waiting_are_separate) {
  start({{"default_pool_size", "1"}, {"log_min_duration_statement", "150"}});
  ASSERT_EQ(advice_for("SELECT pg_advisory_xact_lock(360001)")["reason"], "VolatileFunction");
  console_->must("RESET STATEMENTS");
  Connection holder(cluster_.conninfo(0));
  holder.must("SELECT pg_advisory_lock(360001)");
  Connection second(weir_->conninfo());
  const Pending blocked(*client_, "SELECT pg_advisory_xact_lock(360001)");
  wait_for_lock_waiter(holder, 360001);
  const Pending queued(second, "INSERT INTO written(v) VALUES ('queued') RETURNING v");
  expect_soon("the second client waits", [&] {
    return std::ranges::any_of(show("POOLS"),
                               [](StatsRow row) { return row["cl_waiting"] == "1"; });
  });
  holder.must("SELECT pg_sleep(0.2), pg_advisory_unlock(360001)");
  ASSERT_TRUE(blocked.answer().ok() && queued.answer().ok());

  StatsRow slow = row_with("pg_advisory_xact_lock");
  EXPECT_GE(std::stod(slow["total_time_ms"]), 200);
  EXPECT_EQ(slow["p99_time_ms"], slow["total_time_ms"]);
  EXPECT_EQ(slow["primary_time_ms"], slow["total_time_ms"]);
  EXPECT_GE(std::stod(row_with("RETURNING v")["wait_time_ms"]), 200);
  EXPECT_TRUE(
      has(weir_->log(), "node: 0  reason: VolatileFunction  fingerprint: " + slow["fingerprint"] +
                            "  statement: SELECT pg_advisory_xact_lock($1)"));
  EXPECT_TRUE(
      has(weir_->log(), "wait: " + row_with("RETURNING v")["wait_time_ms"] + " ms  node: 0"));
}

TEST_F(StatementStatsTest, a_statement_that_gets_no_answer_counts_as_an_error) {
  start({{"default_pool_size", "1"}});
  Connection holder(cluster_.conninfo(0));
  holder.must("SELECT pg_advisory_lock(360002)");
  Connection second(weir_->conninfo());
  const Pending blocked(*client_, "SELECT pg_advisory_xact_lock(360002)");
  wait_for_lock_waiter(holder, 360002);

  const Pending queued(second, "DELETE FROM written WHERE false");
  expect_soon("the second client waits", [&] {
    return std::ranges::any_of(show("POOLS"),
                               [](StatsRow row) { return row["cl_waiting"] == "1"; });
  });
  PQrequestCancel(second.raw());
  EXPECT_EQ(queued.answer().sqlstate, "57014");
  StatsRow canceled = row_with("DELETE");
  EXPECT_EQ(canceled["calls"] + canceled["errors"] + canceled["total_time_ms"], "110.000");

  Connection(cluster_.conninfo(0, "postgres"))
      .must("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted AND objid = 360002");
  EXPECT_FALSE(blocked.answer().ok());
  StatsRow lost = row_with("pg_advisory_xact_lock");
  EXPECT_EQ(lost["calls"] + lost["errors"], "11");
}

TEST_F(StatementStatsTest, a_read_in_a_transaction_has_the_transactions_reason) {
  start();
  const auto reason_after = [&](const std::string& opening) {
    console_->must("RESET STATEMENTS");
    client_->must("BEGIN");
    client_->must(opening);
    client_->must(kRead);
    client_->must("ROLLBACK");
    return row_with(kReadText)["primary_reason"];
  };
  EXPECT_EQ(reason_after("INSERT INTO written(v) VALUES ('x')"), "InTransaction");
  EXPECT_EQ(row_with("INSERT")["primary_reason"], "Write");
  EXPECT_TRUE(has(row_with(kReadText, "ADVICE")["fix"], "before the first write"));
  EXPECT_EQ(reason_after("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"), "BeginReadWrite");
  EXPECT_EQ(reason_after("SELECT 1"), "");
}

TEST_F(StatementStatsTest, following_the_advice_moves_the_statement) {
  start();
  Connection super(weir_->conninfo("postgres"));
  super.must(R"(DROP SCHEMA IF EXISTS advised CASCADE; CREATE SCHEMA advised;
    GRANT USAGE ON SCHEMA advised TO app;
    CREATE FUNCTION advised.in_c() RETURNS bool LANGUAGE c AS '$libdir/isn', 'weak_input_status';
    CREATE VIEW advised.over_c AS SELECT advised.in_c(); GRANT SELECT ON advised.over_c TO app;
    CREATE FUNCTION advised.dynamic(t text) RETURNS int LANGUAGE plpgsql AS
      $$BEGIN EXECUTE 'SELECT 1 FROM ' || t; RETURN 1; END$$)");
  const auto moves = [&](const std::string& sql) {
    client_->must("DISCARD ALL");
    return weir_->reaches_standby(*client_, sql);
  };

  StatsRow advice = advice_for("SELECT * FROM advised.over_c");
  EXPECT_EQ(advice["reason"], "NotPlainRelation");
  EXPECT_TRUE(has(advice["cause"], "relation advised.over_c, which uses function advised.in_c"))
      << advice["cause"];
  EXPECT_TRUE(has(advice["fix"], "declare function advised.in_c STABLE")) << advice["fix"];
  super.must("ALTER FUNCTION advised.in_c STABLE");
  EXPECT_TRUE(moves("SELECT * FROM advised.over_c"));

  advice = advice_for("SELECT advised.dynamic('plain')");
  EXPECT_TRUE(
      has(advice["fix"],
          "declare function advised.dynamic STABLE and list it in session_safe_function_list"))
      << advice["fix"];
  weir_->set("session_safe_function_list", "'advised\\.dynamic'");
  weir_->reload();
  super.must("ALTER FUNCTION advised.dynamic STABLE");
  EXPECT_TRUE(moves("SELECT advised.dynamic('plain')"));
  super.must("DROP SCHEMA advised CASCADE");
}

TEST_F(StatementStatsTest, the_advice_names_the_object) {
  start();
  const std::vector<std::array<std::string, 3>> cases{
      {"SELECT f_writes('x')", "UserFunction", "function f_writes, which modifies data"},
      {"SELECT f_volatile(1)", "UserFunction", "which uses function pg_is_in_recovery"},
      {"SELECT * FROM unlogged_t", "NotPlainRelation", "relation unlogged_t"},
      {"SELECT txid_current(), v FROM plain", "VolatileFunction", "function txid_current"},
      {"SELECT 1 FROM written WHERE false FOR UPDATE", "RowLocks", "locks rows"},
      {"/*pgweir: primary*/ SELECT 1", "HintPrimary", "hint"}};
  for (const auto& [sql, reason, cause] : cases) {
    StatsRow advice = advice_for(sql);
    EXPECT_EQ(advice["reason"], reason) << sql;
    EXPECT_TRUE(has(advice["cause"], cause)) << advice["cause"];
    EXPECT_EQ(advice["primary_load_pct"], "100.0");
  }
}

TEST_F(StatementStatsTest, a_pin_counts_for_its_cause_and_not_for_the_commit) {
  start();
  const std::vector<std::array<std::string, 3>> cases{
      {"SELECT pg_advisory_lock(360003)", "advisory_locks", "pg_advisory_xact_lock"},
      {"CREATE TEMP TABLE kept (x int)", "temporary_objects", "ON COMMIT DROP"},
      {"SELECT f_temp()", "temporary_objects", "function f_temp"},
      {"LISTEN stats", "listen", "shared_listen"}};
  for (const auto& [sql, reason, words] : cases) {
    console_->must("RESET STATEMENTS");
    for (const std::string& step :
         {std::string("BEGIN"), std::string("INSERT INTO written(v) VALUES ('x') RETURNING id"),
          sql, std::string("COMMIT")})
      client_->must(step);
    const std::string start = sql.substr(0, 12);
    ASSERT_TRUE(wait_until([&] { return row_with(start)["pins"] == "1"; })) << sql;
    EXPECT_EQ(row_with("COMMIT")["pins"] + row_with("INSERT")["pins"], "00");
    StatsRow advice = row_with(start, "ADVICE");
    EXPECT_EQ(advice["reason"], reason);
    EXPECT_TRUE(has(advice["cause"] + advice["fix"], words)) << advice["cause"];
    client_->must("DISCARD ALL");
  }
}

TEST_F(StatementStatsTest, a_sequence_pin_counts_for_the_insert_without_returning) {
  start();
  const std::string with = "INSERT INTO written(v) VALUES ('x') RETURNING id";
  const std::string without = "INSERT INTO written(v) SELECT 'y'";
  for (const std::string& step : {std::string("BEGIN"), with, without, with, std::string("COMMIT")})
    client_->must(step);
  expect_soon("the pin", [&] { return row_with("(v) SELECT")["pins"] == "1"; });
  EXPECT_EQ(row_with("RETURNING")["pins"], "0");

  Connection reader(weir_->conninfo());
  client_.reset();
  reader.exec("SELECT lastval()");
  reader.must("UPDATE written SET v = v WHERE false");
  expect_soon("its pin", [&] {
    return std::ranges::any_of(show("PINS"), [](const StatsRow& row) {
      return row.at("reason") == "sequences" && std::stoi(row.at("total")) >= 2;
    });
  });
  EXPECT_EQ(row_with("UPDATE")["pins"], "0");
}

TEST_F(StatementStatsTest, a_full_table_keeps_the_expensive_statement_and_all_calls) {
  start({{"track_statements_max", "16"}, {"num_init_children", "1"}});
  for (int i = 0; i < 200; ++i) client_->must("SELECT 1 AS c" + std::to_string(i));
  // More than any of the others can have taken.
  double total = 0;
  for (StatsRow& row : show("STATEMENTS"))
    total += std::stod(row["total_time_ms"]) + std::stod(row["wait_time_ms"]);
  client_->must("SELECT pg_sleep(" + std::to_string(0.2 + (total / 1000)) + ")");
  for (int i = 200; i < 400; ++i) client_->must("SELECT 1 AS c" + std::to_string(i));

  std::vector<StatsRow> rows = show("STATEMENTS");
  ASSERT_LE(rows.size(), 17U);
  EXPECT_EQ(row_with("pg_sleep")["calls"], "1");
  EXPECT_EQ(rows.back()["statement"], "(other statements)");
  int calls = 0;
  for (StatsRow& row : rows) calls += std::stoi(row["calls"]);
  EXPECT_EQ(calls, 401);
}

TEST_F(StatementStatsTest, the_counts_outlive_a_child) {
  start({{"num_init_children", "1"}});
  client_->must(kRead);
  weir_->allow_crashes();
  ASSERT_EQ(::kill(weir_->processes_named("child").front(), SIGKILL), 0);
  expect_soon("a new child", [&] {
    console_ = std::make_unique<Connection>(weir_->conninfo("postgres", "pgweir"));
    return console_->exec("SHOW VERSION").ok();
  });
  Connection(weir_->conninfo()).must(kRead);
  EXPECT_EQ(row_with(kReadText)["calls"], "2");
}

TEST_F(StatementStatsTest, it_can_be_turned_off_and_only_an_administrator_resets_it) {
  start({{"stats_users", "'app'"}});
  client_->must(kRead);
  Connection observer(weir_->conninfo("app", "pgweir"));
  EXPECT_FALSE(observer.exec("RESET STATEMENTS").ok());
  const ResultPtr binary(
      PQexecParams(observer.raw(), "SHOW STATEMENTS", 0, nullptr, nullptr, nullptr, nullptr, 1));
  ASSERT_EQ(PQntuples(binary.get()), 1);
  EXPECT_EQ(std::string(PQgetvalue(binary.get(), 0, PQfnumber(binary.get(), "standby_pct")), 8),
            std::string("\x40\x59\0\0\0\0\0\0", 8)); // 100 as a float8

  console_->must("SET track_statements = off");
  client_->must(kRead);
  EXPECT_EQ(row_with(kReadText)["calls"], "1");
  EXPECT_TRUE(has(console_->notices().back(), "track_statements is off"));
}

} // namespace
} // namespace weir::test
