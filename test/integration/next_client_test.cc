// No setting reaches another client, and none is lost silently, whatever the analysis knows.
#include <future>
#include <list>
#include <set>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

// The parameter is the number of children.
class NextClientTest : public NodeFixture, public testing::WithParamInterface<const char*> {
protected:
  static constexpr const char* kLeak =
      "PERFORM set_config('app.x', 'acme', false); SET work_mem = '7MB'; SET ROLE weir_trust;";
  // A write, so that it runs on the primary.
  static constexpr const char* kState =
      "INSERT INTO seen VALUES (concat_ws(' ', current_user, current_setting('work_mem'), "
      "nullif(current_setting('app.x', true), ''))) RETURNING who";
  static constexpr const char* kOwnValue = "SELECT current_setting('app.x', true)";

  NextClientTest() {
    direct_.must(R"(
      CREATE TABLE seen (who text); CREATE TABLE t (id int); INSERT INTO t VALUES (1);
      CREATE TABLE job_log (who text); CREATE TABLE job (id int); CREATE TABLE to_run (sql text);
      INSERT INTO to_run VALUES ('SET app.x = acme; SET app.unnamed = 1');
      CREATE FUNCTION job_log() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
        INSERT INTO job_log VALUES (current_setting('app.x', true)); RETURN new; END$$;
      CREATE TRIGGER job_log BEFORE INSERT ON job FOR EACH ROW EXECUTE FUNCTION job_log();
      CREATE FUNCTION set_x() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
        PERFORM set_config('app.x', 'acme', false); RETURN new; END$$;
      CREATE FUNCTION run_script() RETURNS void LANGUAGE plpgsql AS $$BEGIN
        EXECUTE (SELECT sql FROM to_run); END$$;
      GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC; GRANT weir_trust TO app)");
    define("f() RETURNS int", "RETURN 1;");
  }
  void define(const std::string& head, const std::string& body) {
    direct_.must("CREATE OR REPLACE FUNCTION " + head + " LANGUAGE plpgsql AS $$BEGIN " + body +
                 " END$$");
  }
  void start_pool(int size, Settings settings = {}) {
    cluster_.wait_replayed();
    settings.insert(
        {{"default_pool_size", std::to_string(size)}, {"num_init_children", GetParam()}});
    start(settings);
  }
  Connection connect() const { return Connection(weir_->conninfo()); }
  void await_lookup(Connection& client, const std::string& sql) const {
    expect_soon("the lookup", [&] {
      client.must(sql);
      return client.exec("SHOW ROUTE $$" + sql + "$$").text().find("CatalogPending") ==
             std::string::npos;
    });
  }

  Connection direct_{cluster_.conninfo(0, "postgres")};
};

INSTANTIATE_TEST_SUITE_P(Children, NextClientTest, testing::Values("1", "2"));

TEST_P(NextClientTest, code_that_has_just_changed_leaves_nothing_for_the_next_client) {
  define("leak() RETURNS int", kLeak + std::string("RETURN 1;"));
  define("leak_row() RETURNS trigger", kLeak + std::string("RETURN new;"));
  direct_.must("CREATE VIEW v AS SELECT 1 AS n; GRANT SELECT ON v TO PUBLIC");
  start_pool(1, {{"load_balance_mode", "off"}});
  const std::vector<std::pair<const char*, const char*>> cases{
      {"SELECT f()", "CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT leak()'"},
      {"TABLE v", "CREATE OR REPLACE VIEW v AS SELECT leak() AS n"},
      {"INSERT INTO t DEFAULT VALUES", "ALTER TABLE t ALTER id SET DEFAULT leak()"},
      {"UPDATE to_run SET sql = sql",
       "CREATE TRIGGER leak BEFORE UPDATE ON to_run FOR EACH ROW EXECUTE FUNCTION leak_row()"}};
  Connection other = connect();
  for (const auto& [statement, change] : cases) {
    Connection setter = connect();
    await_lookup(other, kState);
    await_lookup(setter, statement);
    direct_.must(change);
    setter.must(statement);
    EXPECT_EQ(other.value(kState), "app 4MB") << change;
  }
}

TEST_P(NextClientTest, a_reset_for_the_next_client_keeps_its_settings_and_connect_query) {
  start_pool(1, {{"load_balance_mode", "off"},
                 {"[databases]\napp", "connect_query='SET work_mem = 5120; SET ROLE weir_trust'"}});
  Connection setter = connect();
  Connection other = connect();
  other.must("SET lock_timeout = '9s'");
  await_lookup(other, kState);
  await_lookup(setter, "SELECT f()");
  define("f() RETURNS int", "SET work_mem = '7MB'; RESET ROLE; RETURN 1;");
  setter.must("SELECT f()");
  Connection late(weir_->conninfo() + " options=-cgeqo=off"); // its login needs the connection
  EXPECT_EQ(late.value(kState), "weir_trust 5MB");
  EXPECT_EQ(other.value(kState), "weir_trust 5MB");
  EXPECT_EQ(other.value("SHOW lock_timeout"), "9s");
  EXPECT_EQ(other.exec("RESET ROLE; SELECT current_user").sqlstate, "0A000");
}

TEST_P(NextClientTest, code_that_a_statement_does_not_name_sets_a_value_for_its_own_session) {
  define("tag(r anyelement) RETURNS int", "PERFORM set_config('app.x', 'acme', false); RETURN 1;");
  start_pool(1);
  const std::string trigger =
      "CREATE TRIGGER x BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION set_x()";
  const std::vector<std::vector<std::string>> cases{
      {"SELECT t.tag FROM t"},
      {"SELECT t.tag FROM t"}, // now with the catalog's facts
      {"CREATE TEMP TABLE own (id int)", trigger, "INSERT INTO own VALUES (1)", "DROP TABLE own"},
      {"CREATE TEMP TABLE own (id int) ON COMMIT DROP; " + trigger +
       "; INSERT INTO own VALUES (1)"},
      {"CREATE TEMP VIEW own AS SELECT tag(1)", "TABLE own", "DROP VIEW own"}};
  Connection other = connect();
  for (const auto& statements : cases) {
    Connection setter = connect();
    for (const std::string& sql : statements) setter.must(sql);
    EXPECT_EQ(other.value(kState), "app 4MB") << statements[0];
    EXPECT_EQ(other.value(std::string(kOwnValue) + " IS NULL"), "t") << statements[0];
    EXPECT_EQ(setter.value(kOwnValue), "acme") << statements[0];
  }
}

TEST_P(NextClientTest, reading_a_parameter_that_was_not_saved_is_an_error) {
  start_pool(1);
  Connection client = connect();
  client.must("SELECT run_script()");
  EXPECT_EQ(connect().value(kState), "app 4MB") << "the pin gives way";
  for (const char* read : {"SELECT current_setting('app.unnamed', true)", "SHOW app.unnamed",
                           "SELECT current_setting('app.' || 'unnamed', true)"})
    EXPECT_EQ(client.exec(read).sqlstate, "55000") << read;
  EXPECT_EQ(client.value(kOwnValue), "acme") << "a function names it";
  EXPECT_EQ(client.value("SELECT count(*) FROM t"), "1");
  client.must("SET app.unnamed = 2");
  EXPECT_EQ(client.value("SHOW app.unnamed"), "2");
  client.must("RESET ALL");
  client.must("SELECT current_setting('app.other', true)");
}

TEST_P(NextClientTest, two_kinds_of_client_share_a_full_pool_without_further_logins) {
  constexpr int kClients = 8;
  constexpr int kPoolSize = 4;
  start_pool(kPoolSize, {{"load_balance_mode", "off"}});
  const auto run = [](Connection& client, bool sets, int transactions) {
    std::set<std::string> pids;
    for (int i = 0; i < transactions; ++i) {
      client.must("BEGIN");
      pids.insert(client.value("SELECT pg_backend_pid()"));
      if (sets) client.must("SET LOCAL app.x = 'acme'");
      client.must("INSERT INTO job VALUES (1)");
      client.must("COMMIT");
    }
    return pids;
  };
  std::list<Connection> clients;
  std::vector<std::future<std::set<std::string>>> runs;
  for (int i = 0; i < kClients; ++i) clients.emplace_back(weir_->conninfo());
  for (Connection& client : clients)
    runs.push_back(std::async(std::launch::async, run, std::ref(client), runs.size() % 4 < 2, 40));
  std::set<std::string> pids;
  for (auto& one : runs) pids.merge(one.get());
  for (int turn = 0; turn < 5; ++turn) {
    int index = 0;
    for (Connection& client : clients) pids.merge(run(client, index++ % 4 < 2, 1));
  }
  EXPECT_LE(pids.size(), kPoolSize + kClients);
  EXPECT_EQ(direct_.value("SELECT count(*) FROM job_log WHERE who IS NULL"), "180");
  EXPECT_EQ(direct_.value("SELECT count(*) FROM job_log WHERE who = 'acme'"), "180");
}

} // namespace
} // namespace weir::test
