// pool_mode = transaction: why a connection is kept, that it is told, and that nobody asks a server
// more often than needed.
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "test/support/pgweir.h"
#include "test/support/session_objects.h"

namespace weir::test {
namespace {

class PinsTest : public testing::Test {
protected:
  static void SetUpTestSuite() { make_session_objects(Cluster::shared()); }

  std::string shown(const std::string& command, const std::string& column, const std::string& where,
                    const std::string& is, const std::string& database = "app") {
    const Answer rows = console_.exec("SHOW " + command);
    const auto place = [&](const std::string& name) {
      return static_cast<std::size_t>(std::find(rows.columns.begin(), rows.columns.end(), name) -
                                      rows.columns.begin());
    };
    for (const Row& row : rows.rows) {
      if (row.at(place(where)) == is && row.at(place("database")) == database)
        return row.at(place(column)).value_or("");
    }
    return "(no row)";
  }
  std::string reason(const std::string& application) {
    return shown("CLIENTS", "held_for", "application_name", application);
  }

  // How often pgweir has asked the server connection PID what is there; the session must have
  // log_statement = all.
  int questions(const std::string& pid) const {
    std::istringstream log(cluster_.log(0));
    int count = 0;
    for (std::string line; std::getline(log, line);) {
      const bool asks = line.find("what is left of the session?") != std::string::npos &&
                        line.find("[" + pid + "]") != std::string::npos;
      count += asks ? 1 : 0;
    }
    return count;
  }

  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_,
               {{"pool_mode", "'transaction'"},
                {"num_init_children", "1"},
                {"max_pool", "1"},
                {"load_balance_mode", "off"},
                {"query_wait_notify", "0"},
                {"query_wait_timeout", "30"},
                {"admin_users", "'postgres'"}}};
  Connection console_{weir_.conninfo("postgres", "pgweir")};
};

TEST_F(PinsTest, the_reason_is_told_until_it_ends) {
  Connection client(weir_.conninfo() + " application_name=keeper");
  EXPECT_EQ(reason("keeper"), "");
  struct Case {
    const char* begins;
    const char* ends;
    const char* name;
    const char* word;
  };
  for (const Case& c :
       {Case{"CREATE TEMP TABLE t (x int)", "DROP TABLE t", "temporary_objects", "temporary"},
        Case{"SELECT pg_advisory_lock(7711)", "SELECT pg_advisory_unlock(7711)", "advisory_locks",
             "locks"},
        Case{"DECLARE c CURSOR WITH HOLD FOR SELECT 1", "CLOSE c", "hold_cursor", "HOLD"},
        Case{"LISTEN news", "UNLISTEN news", "listen", "LISTEN"},
        Case{"SELECT setseed(0.5)", "DISCARD ALL", "unseen", "cannot be queried"},
        Case{"SELECT state_names('app.x', '1')", "DISCARD ALL", "unclear_names",
             "names are unknown"}}) {
    SCOPED_TRACE(c.begins);
    client.must(c.begins);
    EXPECT_TRUE(expect_soon("the reason is told", [&] {
      return reason("keeper").find(c.word) != std::string::npos;
    })) << reason("keeper");
    EXPECT_EQ(shown("PINS", "clients", "reason", c.name), "1");
    EXPECT_TRUE(expect_soon("it is counted",
                            [&] { return shown("PINS", "total", "reason", c.name) == "1"; }));
    client.must(c.ends);
    EXPECT_TRUE(expect_soon("the connection is free", [&] { return reason("keeper").empty(); }))
        << reason("keeper");
    EXPECT_EQ(shown("PINS", "clients", "reason", c.name), "0");
    EXPECT_EQ(shown("PINS", "total", "reason", c.name), "1");
  }
}

// A trigger that sorts rows into tables by names that it makes up: what these do follows the
// session, and the connection is free. It is not where one of the database's tables sets what
// nobody can read.
TEST_F(PinsTest, names_of_tables_that_code_makes_up) {
  constexpr const char* kDatabase = "made_up_names";
  Connection super(cluster_.conninfo(0, "postgres"));
  super.exec(std::string("DROP DATABASE IF EXISTS ") + kDatabase + " WITH (FORCE)");
  super.must(std::string("CREATE DATABASE ") + kDatabase);
  Connection maker(cluster_.conninfo(0, "postgres", kDatabase));
  maker.must(
      "GRANT CREATE ON SCHEMA public TO PUBLIC; SET ROLE app;"
      "CREATE TABLE readings (day int, v text); CREATE TABLE readings_1 (LIKE readings); CREATE TABLE readings_2 (LIKE readings);"
      "CREATE FUNCTION sort() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN EXECUTE format('INSERT INTO %I VALUES ($1.*)', 'readings_' || NEW.day) USING NEW; RETURN NULL; END$$;"
      "CREATE TRIGGER sort BEFORE INSERT ON readings FOR EACH ROW EXECUTE FUNCTION sort();"
      "CREATE FUNCTION notes() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM set_config('app.noted', NEW.v, false); RETURN NEW; END$$;"
      "CREATE TRIGGER notes AFTER INSERT ON readings_2 FOR EACH ROW EXECUTE FUNCTION notes()");
  {
    Connection one(weir_.conninfo("app", kDatabase));
    Connection other(weir_.conninfo("app", kDatabase));
    const char* const noted = "SELECT current_setting('app.noted', true)";
    for (int i = 0; i < 3; ++i) {
      one.must("INSERT INTO readings VALUES (1, 'x'), (2, 'seven')");
      EXPECT_EQ(other.value(noted), "") << "which the other client has not set";
      EXPECT_EQ(one.value(noted), "seven");
    }
    EXPECT_EQ(shown("PINS", "total", "reason", "unclear_names", kDatabase), "(no row)");
    maker.must(
        "CREATE FUNCTION odd() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM set_config(NEW.v, 'x', false); RETURN NEW; END$$;"
        "CREATE TABLE odd (v text); CREATE TRIGGER odd BEFORE INSERT ON odd FOR EACH ROW EXECUTE FUNCTION odd()");
    one.must("CREATE TABLE tells_of_the_change (x int)");
    one.must("INSERT INTO readings VALUES (1, 'x')");
    EXPECT_TRUE(expect_soon("it counts as unclear", [&] {
      return shown("PINS", "clients", "reason", "unclear_names", kDatabase) == "1";
    }));
    one.must("DISCARD ALL");
    EXPECT_EQ(other.value("SELECT 1"), "1");
  }
  super.must(std::string("DROP DATABASE ") + kDatabase + " WITH (FORCE)");
}

TEST_F(PinsTest, the_server_is_asked_only_when_something_may_have_changed) {
  Connection client(weir_.conninfo("postgres"));
  client.must("CREATE TEMP TABLE t (x int)"); // from here on the connection is the client's
  client.must("SET log_statement = 'all'");
  const std::string pid = client.value("SELECT pg_backend_pid()");
  const auto run = [&] {
    client.must("SELECT count(*) FROM t");
    client.must("SELECT v FROM plain WHERE id = 1");
    client.must("INSERT INTO t VALUES (1)");
    client.must("INSERT INTO written(v) VALUES ('pins')");
  };
  run();
  client.must("SELECT pg_advisory_lock(7712)");
  expect_soon("it is asked", [&] { return questions(pid) > 0; });
  const int before = questions(pid);
  for (int i = 0; i < 20; ++i) run();
  const int after = questions(pid);
  EXPECT_LE(after, before + 1); // the probe for the lock may have waited for a lookup
  client.must("SELECT pg_advisory_unlock(7712)");
  EXPECT_TRUE(expect_soon("it is asked again", [&] { return questions(pid) > after; }));
}

TEST_F(PinsTest, a_temporary_table_that_does_not_outlast_its_transaction_pins_nothing) {
  Connection client(weir_.conninfo());
  Connection other(weir_.conninfo()); // it needs the only server connection
  const std::string create = "CREATE TEMP TABLE t (x int)";
  for (const auto& steps : std::vector<std::vector<std::string>>{
           {create + " ON COMMIT DROP"},
           {"BEGIN", "CREATE TEMP TABLE t ON COMMIT DROP AS SELECT 1", "COMMIT"},
           {"BEGIN", create, "ROLLBACK"},
           {"BEGIN", create, "SELECT 1 / 0", "COMMIT"},
           {"BEGIN", "SAVEPOINT s", create, "ROLLBACK TO s", "COMMIT"},
           {"BEGIN", create, "DO 'BEGIN DROP TABLE t; END'", "COMMIT"},
           {"BEGIN", "CREATE TEMP TABLE t (x int UNIQUE INITIALLY DEFERRED)",
            "INSERT INTO t VALUES (1), (1)", "COMMIT"},
           {create + "; SELECT 1 / 0"},
           {create + "; DROP TABLE t"},
           {create, "DROP TABLE t"}}) {
    for (const std::string& sql : steps) client.exec_all(sql);
    ASSERT_EQ(other.value("SELECT to_regclass('pg_temp.t') IS NULL"), "t")
        << testing::PrintToString(steps);
  }
}

// What has gone before anybody could ask about it leaves no trace either.
TEST_F(PinsTest, who_leaves_at_once_leaves_nothing) {
  Connection other(weir_.conninfo());
  for (const std::string seeds :
       {"SELECT setseed(0.5)", "SELECT state_seeds()", "SET SEED = 0.5",
        "SELECT setseed(0.5); DISCARD ALL", "DO 'BEGIN PERFORM setseed(0.5); END'"}) {
    Connection direct(cluster_.conninfo(0));
    direct.must("SELECT setseed(0.5)");
    const std::string first = direct.value("SELECT random()");
    {
      Connection client(weir_.conninfo());
      client.exec_all(seeds);
    }
    EXPECT_NE(other.value("SELECT random()"), first) << seeds;
  }
}

} // namespace
} // namespace weir::test
