// Ordinary features of applications keep reads on standbys and connections in the pool.
#include <gtest/gtest.h>

#include <algorithm>

#include <thread>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

const std::string kRead = "SELECT v FROM plain WHERE id = 1";

class OffloadTest : public testing::TestWithParam<const char*> {
protected:
  static Settings with(Settings more = {}) {
    more.insert({{"pool_mode", GetParam()}, {"admin_users", "'postgres'"}});
    return more;
  }
  void create(const std::string& objects) {
    super_.must("SET ROLE app; " + objects + "; RESET ROLE");
    cluster_.wait_replayed();
  }
  void log_all_statements() {
    super_.must("ALTER SYSTEM SET log_statement = 'all'");
    super_.must("SELECT pg_reload_conf()");
    expect_soon("logging", [&] { return super_.value("SHOW log_statement") == "all"; });
  }
  // How often the text occurs in the primary's log from that offset on.
  long logged_since(std::size_t start, const std::string& text) const {
    const std::string log = cluster_.log(0);
    long count = 0;
    for (std::size_t at = start; (at = log.find(text, at)) != std::string::npos; ++at) ++count;
    return count;
  }
  // After a warm-up, `work` and the reads around it send nothing else to the primary.
  void expect_no_extra_work(Pgweir& weir, Connection& client, const std::function<void()>& work) {
    work();
    ASSERT_TRUE(weir.reaches_standby(client, kRead));
    log_all_statements();
    const std::size_t start = cluster_.log(0).size();
    for (int i = 0; i < 20; ++i) {
      work();
      // Both standbys may still be rolling back their part of a transaction that has moved.
      if (weir.node_of(client, kRead) > 0) continue;
      const std::string text = weir.statements(kRead).back().text;
      EXPECT_NE(text.find("(NoReader:"), std::string::npos) << text;
      ASSERT_TRUE(weir.reaches_standby(client, kRead));
    }
    for (const char* extra : {"what is left of the session", "hashtext(concat(kind", "DISCARD SEQ"})
      EXPECT_EQ(logged_since(start, extra), 0) << extra;
    // The warm-up's catalog lookup runs in the background, and can be late.
    EXPECT_LE(logged_since(start, "EXECUTE weir_objects"), 2);
  }
  static std::string reason(Connection& client, const std::string& sql) {
    return client.exec("SHOW ROUTE '" + sql + "'").rows.at(0).at(2).value_or("");
  }

  Cluster cluster_;
  Connection super_{cluster_.conninfo(0, "postgres")};
};

INSTANTIATE_TEST_SUITE_P(Pooling, OffloadTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(OffloadTest, a_database_with_idle_connections_can_be_copied_renamed_and_dropped) {
  Pgweir weir(cluster_, with({{"min_pool_size", "1"}}));
  Connection admin(weir.conninfo("postgres"));
  const auto use = [&](const std::string& database) {
    cluster_.wait_replayed();
    std::vector<std::unique_ptr<Connection>> clients;
    for (int i = 0; i < 4; ++i) {
      clients.push_back(std::make_unique<Connection>(weir.conninfo("postgres", database)));
      clients.back()->must("CREATE TABLE IF NOT EXISTS t (x int)");
    }
    cluster_.wait_replayed();
    EXPECT_TRUE(weir.reaches_standby(*clients.back(), "SELECT * FROM t"));
  };
  admin.must("CREATE DATABASE d");
  use("d");
  admin.must("CREATE DATABASE e TEMPLATE d");
  use("d");
  admin.must("ALTER DATABASE d RENAME TO \"F\"");
  use("F");
  EXPECT_TRUE(admin.exec_params("DROP DATABASE \"F\"", {}).ok());
}

TEST_P(OffloadTest, a_session_is_unpinned_when_its_state_is_gone_or_known) {
  create(
      "CREATE FUNCTION sets() RETURNS text LANGUAGE sql AS $$SELECT set_config('app.t', 'x', false)$$");
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  client.must("DECLARE c CURSOR WITH HOLD FOR SELECT 1");
  EXPECT_EQ(weir.node_of(client, kRead), 0);
  client.must("CLOSE c");
  EXPECT_GT(weir.node_of(client, kRead), 0);
  for (const char* sql : {"LISTEN a; UNLISTEN a", "SELECT sets()", "DO 'BEGIN PERFORM 1; END'",
                          "DO 'BEGIN CREATE TEMP TABLE t (x int); DROP TABLE t; END'"}) {
    client.must(sql);
    EXPECT_TRUE(weir.reaches_standby(client, kRead)) << sql;
  }
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT current_setting('app.t')"));
  EXPECT_EQ(client.value("SELECT current_setting('app.t')"), "x");
}

TEST_P(OffloadTest, triggers_and_sequences_cost_nothing) {
  super_.must("CREATE EXTENSION moddatetime");
  create(
      "CREATE TABLE t (id serial, at timestamptz); CREATE TABLE t_history (LIKE t);"
      "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.at = now();"
      " EXECUTE format('INSERT INTO %I.%I SELECT $1.*', TG_TABLE_SCHEMA, TG_TABLE_NAME || '_history')"
      " USING NEW; RETURN NEW; END$$;"
      "CREATE TRIGGER a BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION moddatetime(at);"
      "CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION keep()");
  Pgweir weir(cluster_, with({{"num_init_children", "1"}}));
  Connection client(weir.conninfo());
  Connection other(weir.conninfo());
  expect_no_extra_work(weir, client, [&] {
    client.must("INSERT INTO t DEFAULT VALUES");
    client.must("UPDATE t SET id = id");
    ASSERT_TRUE(weir.reaches_standby(other, kRead));
    other.must("INSERT INTO t DEFAULT VALUES");
  });
}

TEST_P(OffloadTest, a_temporary_table_costs_one_probe_and_no_catalog_lookup) {
  Pgweir weir(cluster_, with({{"num_init_children", "1"}}));
  Connection client(weir.conninfo());
  log_all_statements();
  const auto run_round = [&] {
    for (const char* sql : {"CREATE TEMP TABLE t (x int)", "INSERT INTO t VALUES (1)",
                            "SELECT * FROM t", "DROP TABLE t"})
      client.must(sql);
  };
  run_round();
  // Until the background lookup has answered, the table may hide a permanent one.
  expect_soon("a round keeps the plans", [&] {
    const std::size_t before = cluster_.log(0).size();
    run_round();
    return logged_since(before, "DISCARD PLANS") == 0;
  });
  const std::size_t start = cluster_.log(0).size();
  constexpr int kRounds = 40;
  for (int i = 0; i < kRounds; ++i) run_round();
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
  EXPECT_LE(logged_since(start, "what is left of the session"), kRounds + 5);
  EXPECT_LT(logged_since(start, "EXECUTE weir_objects"), kRounds / 2);
  EXPECT_LT(logged_since(start, "DISCARD PLANS"), kRounds / 2);
}

TEST_P(OffloadTest, a_temporary_table_hides_a_permanent_one_on_a_reused_connection) {
  create("CREATE TABLE stage (v text); CREATE FUNCTION put(x text) RETURNS void LANGUAGE plpgsql"
         " AS 'BEGIN INSERT INTO stage VALUES (x); END'");
  Pgweir weir(cluster_, with({{"num_init_children", "1"}, {"max_pool", "1"}}));
  Connection(weir.conninfo()).must("CREATE TEMP TABLE z (i int) ON COMMIT DROP");
  for (const auto& steps : std::vector<std::vector<std::string>>{
           {"CREATE TEMP TABLE stage (v text)"},
           {"BEGIN", "CREATE TEMP TABLE stage (v text)", "COMMIT"},
           {"EXPLAIN ANALYZE CREATE TEMP TABLE stage AS SELECT ''::text v LIMIT 0"},
           {"EXPLAIN ANALYZE SELECT ''::text v INTO pg_temp.stage LIMIT 0"},
           {"CREATE TEMP TABLE parent (v text)", "CREATE TEMP TABLE stage () INHERITS (parent)"},
           {"BEGIN", "SELECT put('public')", "SELECT ''::text v INTO TEMP stage LIMIT 0", "END"}}) {
    SCOPED_TRACE(testing::PrintToString(steps));
    Connection(weir.conninfo()).must("SELECT put('public')");
    Connection client(weir.conninfo());
    ASSERT_TRUE(client.prepare("s", "INSERT INTO stage VALUES ($1)").ok());
    ASSERT_TRUE(client.exec_prepared("s", {"public"}).ok());
    for (const std::string& sql : steps) client.must(sql);
    client.must("SELECT put('private')");
    ASSERT_TRUE(client.exec_prepared("s", {"private"}).ok());
    EXPECT_EQ(client.value("SELECT count(*) FROM pg_temp.stage"), "2");
    EXPECT_EQ(super_.value("SELECT count(*) FROM stage WHERE v = 'private'"), "0");
  }
}

TEST_P(OffloadTest, wal_positions_are_sampled_rarely_while_no_read_waits) {
  Pgweir weir(cluster_, with({{"causal_reads", "'global'"}}));
  Connection client(weir.conninfo());
  log_all_statements();
  const std::size_t start = cluster_.log(0).size();
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < 1000; ++i) client.must("INSERT INTO written(v) VALUES ('sampled')");
  const auto samples = [&] { return logged_since(start, "pg_current_wal_insert_lsn"); };
  expect_soon("a sample", [&] { return samples() > 0; });
  const long count = samples();
  // The period is 50 ms, and 5 ms while reads wait.
  EXPECT_LE(count, 5 + (std::chrono::steady_clock::now() - began) / std::chrono::milliseconds(25));
}

TEST_P(OffloadTest, other_c_functions_must_be_listed) {
  super_.must("CREATE EXTENSION pg_prewarm");
  Pgweir weir(cluster_, with());
  const std::string call = "SELECT pg_prewarm('plain')";
  Connection pinned(weir.conninfo());
  pinned.must(call);
  expect_soon("a pin", [&] { return reason(pinned, kRead) == "OpaqueState"; });
  weir.set("session_safe_function_list", "'public.pg_prewarm'");
  weir.reload();
  expect_soon("no pin", [&] {
    Connection client(weir.conninfo());
    client.must(call);
    return weir.node_of(client, kRead) > 0;
  });
}

TEST_P(OffloadTest, a_bound_set_config_is_tracked_like_set) {
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  Connection other(weir.conninfo());
  const std::string show = "SELECT current_setting('app.t', true)";
  ASSERT_TRUE(client.prepare("s", "SELECT set_config($1, $2, $3)").ok());
  int round = 0;
  expect_no_extra_work(weir, client, [&] {
    const std::string value = "it's \\ " + std::to_string(++round);
    EXPECT_TRUE(client.exec_params("SELECT set_config('app.t', $1, false)", {value}).ok());
    EXPECT_EQ(client.value(show), value);
    EXPECT_TRUE(client.exec_prepared("s", {"app.t", "second", "false"}).ok());
    EXPECT_EQ(client.value(show), "second");
    EXPECT_EQ(other.value("/*NO LOAD BALANCE*/ " + show), "");
  });
}

TEST_P(OffloadTest, row_security_and_reading_functions_run_on_standbys) {
  create(
      "CREATE TABLE notes (owner text); INSERT INTO notes VALUES ('ann'), ('bob');"
      "ALTER TABLE notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;"
      "CREATE POLICY p ON notes USING (owner = current_setting('request.jwt.claims', true));"
      "CREATE FUNCTION mine() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (TABLE notes); END'");
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  const auto request = [&](const std::string& user, const std::string& read) {
    client.must("BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY");
    EXPECT_TRUE(client
                    .exec_params(
                        "SELECT set_config('search_path', $1, true), set_config('role', $2, true), "
                        "set_config('request.jwt.claims', $3, true)",
                        {"public", "app", user})
                    .ok());
    EXPECT_EQ(client.value(read), user);
    const int node = weir.node_of(client, read);
    client.must("COMMIT");
    return node;
  };
  for (const std::string read : {"SELECT owner FROM notes", "SELECT mine()"}) {
    expect_soon("a standby", [&] { return request("ann", read) > 0; });
    EXPECT_GT(request("bob", read), 0) << read;
  }
}

TEST_P(OffloadTest, a_local_search_path_is_respected) {
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  client.must("BEGIN READ ONLY");
  client.must("SET LOCAL search_path = shadow");
  EXPECT_EQ(weir.node_of(client, kRead), 0) << "a view there needs the primary";
}

TEST_P(OffloadTest, the_first_call_of_a_writing_function_counts_as_a_write) {
  Pgweir weir(cluster_, with({{"disable_load_balance_on_write", "always"}}));
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  writer.must("SELECT f_writes('x')");
  EXPECT_TRUE(weir.reaches_standby(reader, "SELECT f_stable(1), v FROM plain WHERE id = 1"));
  expect_soon("the lookup", [&] {
    writer.must("SELECT 1");
    return reason(writer, kRead) == "ReadsKept";
  });
}

TEST_P(OffloadTest, a_row_function_affects_only_statements_that_name_it) {
  create("CREATE FUNCTION stamp(plain) RETURNS int LANGUAGE sql AS $$SELECT f_writes('x')$$");
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT p.v FROM plain p"));
  const std::string call = "SELECT p.stamp FROM plain p";
  expect_soon("the lookup", [&] { return reason(client, call) == "UserFunction"; });
  EXPECT_NE(
      client.exec("SHOW ROUTE '" + call + "'")
          .text()
          .find(
              "function stamp: needs the primary (UserFunction) because of function public.f_writes"),
      std::string::npos);
}

TEST_P(OffloadTest, ddl_leaves_unrelated_reads_balanced) {
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  Connection ddl(weir.conninfo());
  const std::string view = "SELECT count(*) FROM vw";
  ASSERT_TRUE(weir.reaches_standby(client, view));
  for (const char* sql :
       {"CREATE TABLE t (x int CHECK (x = 1))", "CREATE INDEX ON t (x)", "ALTER TABLE t ADD y text",
        "TRUNCATE t", "GRANT ALL ON t TO PUBLIC", "DROP TABLE t", "CREATE TEMP TABLE u (x int)",
        "DROP TABLE u", "CREATE FUNCTION g() RETURNS int LANGUAGE sql AS 'SELECT 1'"}) {
    ddl.must(sql);
    EXPECT_GT(weir.node_of(client, view), 0) << sql;
  }
  ddl.must("ALTER TABLE plain SET UNLOGGED");
  expect_soon("the view's table", [&] { return reason(client, view) == "NotPlainRelation"; });
}

TEST_P(OffloadTest, a_pipeline_without_sync_gets_its_error) {
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  ASSERT_EQ(PQenterPipelineMode(client.raw()), 1);
  PQsendQueryParams(client.raw(), "SELECT 1/0", 0, nullptr, nullptr, nullptr, nullptr, 0);
  PQflush(client.raw());
  ASSERT_TRUE(
      wait_until([&] { return PQconsumeInput(client.raw()) == 1 && PQisBusy(client.raw()) == 0; }));
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(client.raw())).get()).sqlstate, "22012");
}

TEST_P(OffloadTest, set_and_show_work_without_a_primary) {
  cluster_.stop(0);
  Pgweir weir(cluster_, with({{"query_wait_timeout", "5"}}));
  Connection client(weir.conninfo());
  client.must("SET work_mem = '8MB'");
  EXPECT_EQ(client.value("SHOW work_mem"), "8MB");
  EXPECT_EQ(client.value("SHOW timezone"), Connection(cluster_.conninfo(1)).value("SHOW timezone"));
}

TEST_P(OffloadTest, syntax_that_the_parser_lacks_costs_only_its_statement) {
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  expect_no_extra_work(weir, client, [&] {
    // An error before PostgreSQL 16, but after a statement that has run.
    client.must("BEGIN; SELECT 1");
    client.exec("SELECT count(*) FROM (SELECT 1_000 FROM plain)");
    client.must("COMMIT");
  });
}

TEST_P(OffloadTest, only_the_clients_own_idle_time_counts) {
  Pgweir weir(cluster_, with());
  const auto end_of = [](Connection& client) {
    std::string notices;
    expect_soon("the end", [&] {
      PQisBusy(client.raw()); // parses the error that has been read
      return PQconsumeInput(client.raw()) == 0;
    });
    for (const std::string& notice : client.notices()) notices += notice;
    return notices + client.error();
  };
  Connection busy(weir.conninfo());
  Connection idle(weir.conninfo());
  Connection in_transaction(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(busy, kRead));
  in_transaction.must("SET idle_in_transaction_session_timeout = '1s'");
  in_transaction.must("BEGIN");
  EXPECT_GT(weir.node_of(in_transaction, kRead), 0);
  busy.must("SET idle_session_timeout = '1s'; SELECT pg_advisory_lock(7)");
  idle.must("SET idle_session_timeout = '1s'");
  for (const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(2);
       std::chrono::steady_clock::now() < end;)
    ASSERT_TRUE(busy.exec("SELECT pg_sleep(0.01), 1").ok() && busy.exec(kRead).ok());
  EXPECT_NE(end_of(idle).find("idle-session timeout"), std::string::npos);
  EXPECT_NE(end_of(in_transaction).find("idle-in-transaction timeout"), std::string::npos);
}

TEST_P(OffloadTest, features_of_postgresql_17) {
  if (std::stoi(super_.value("SHOW server_version_num")) < 170000)
    GTEST_SKIP() << "transaction_timeout and login triggers need PostgreSQL 17";
  super_.must(
      "CREATE FUNCTION hello() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN "
      "SET work_mem = '7MB'; PERFORM pg_catalog.set_config('app.who', 'hello', false); END$$;"
      "CREATE EVENT TRIGGER hello ON login EXECUTE FUNCTION hello()");
  Pgweir weir(cluster_, with());
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  for (int i = 0; i < 6; ++i) {
    Connection next(weir.conninfo());
    for (const char* lead : {"", "/*pgweir: primary*/ "}) {
      EXPECT_EQ(next.value(std::string(lead) + "SELECT current_setting('work_mem') || ' ' || "
                                               "current_setting('app.who', true)"),
                "7MB hello");
    }
    next.must(i % 2 == 0 ? "DELETE FROM written WHERE false" : "SET work_mem = '9MB'");
  }
  client.must("SET transaction_timeout = '1s'");
  client.must("BEGIN");
  Answer last;
  expect_soon("the timeout", [&] { return !(last = client.exec(kRead)).ok(); });
  std::string said = last.text() + client.error();
  // libpq takes an error that arrives between two statements for a notice.
  for (const std::string& notice : client.notices()) said += notice;
  EXPECT_NE(said.find("transaction timeout"), std::string::npos) << said;
}

} // namespace
} // namespace weir::test
