// What earlier clients have left on a server connection does not change a result.
#include <set>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class ReusedConnectionTest : public NodeFixture, public testing::WithParamInterface<const char*> {
protected:
  ReusedConnectionTest() {
    Connection(cluster_.conninfo(0, "postgres")).must(R"(
      CREATE TABLE doc (tenant text); INSERT INTO doc VALUES ('a'), ('b');
      ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
      CREATE POLICY own ON doc USING (current_setting('app.tenant', true) IS NULL
        OR tenant = current_setting('app.tenant', true));
      CREATE TABLE doc_log (who text NOT NULL DEFAULT current_setting('app.tenant'));
      GRANT ALL ON doc, doc_log TO app;
      CREATE FUNCTION enter(t text) RETURNS void LANGUAGE plpgsql
        AS $$BEGIN PERFORM set_config('app.tenant', t, true); END$$;
      CREATE FUNCTION tenant() RETURNS text STABLE LANGUAGE plpgsql
        AS $$BEGIN RETURN current_setting('app.tenant', true); END$$)");
    cluster_.wait_replayed();
  }
  void start_pool(Settings settings = {}) {
    settings.insert({{"pool_mode", GetParam()}, {"num_init_children", "2"}});
    start(settings);
  }
  Connection connect() const { return Connection(weir_->conninfo()); }
  void visit_as_tenant(const std::string& set) const {
    Connection web = connect();
    for (int i = 0; i < 6; ++i) {
      web.must("BEGIN");
      web.must(set);
      EXPECT_EQ(web.value("SELECT count(*) FROM doc"), "1");
      web.must("COMMIT");
    }
  }
};

INSTANTIATE_TEST_SUITE_P(Pooling, ReusedConnectionTest, testing::Values("transaction", "session"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(ReusedConnectionTest, a_custom_parameter_that_the_client_never_set_is_null) {
  start_pool({{"default_pool_size", "2"}});
  for (const char* set :
       {"SET LOCAL app.tenant = 'a'", "SET app.tenant = 'a'", "SELECT enter('a')",
        "SELECT set_config('app.' || k, 'a', true) FROM (VALUES ('tenant')) v (k)"}) {
    for (const char* read : {"SELECT count(*) FROM doc", "SELECT tenant() IS NULL",
                             "SELECT current_setting('App.tenant', true) IS NULL",
                             "INSERT INTO doc_log DEFAULT VALUES", "BEGIN; TABLE doc; COMMIT"}) {
      SCOPED_TRACE(std::string(set) + " / " + read);
      visit_as_tenant(set);
      Connection job = connect();
      job.must("SELECT 1");
      const Answer answer = job.exec(read);
      const Answer direct = Connection(cluster_.conninfo(0)).exec(read);
      EXPECT_EQ(answer.rows, direct.rows);
      EXPECT_EQ(answer.sqlstate, direct.sqlstate);
    }
  }
}

TEST_P(ReusedConnectionTest, an_unset_parameter_with_a_computed_name_is_null) {
  start_pool({{"default_pool_size", "1"}, {"load_balance_mode", "off"}});
  visit_as_tenant("SET LOCAL app.tenant = 'a'");
  EXPECT_EQ(connect().value("SELECT current_setting('app.' || 'tenant', true) IS NULL"), "t");
}

TEST_P(ReusedConnectionTest, a_long_statement_sets_and_reads_custom_parameters_too) {
  start_pool({{"default_pool_size", "1"}, {"load_balance_mode", "off"}});
  const std::string read = "SELECT current_setting('app.tenant', true) IS NULL";
  const std::string padding = " WHERE '" + std::string(100000, 'x') + "' <> ''";
  connect().must("BEGIN; SET LOCAL app.tenant = 'a'; SELECT 1" + padding + "; COMMIT");
  EXPECT_EQ(connect().value(read), "t");

  // Its connection is chosen before its end has arrived.
  visit_as_tenant("SET LOCAL app.tenant = 'a'");
  EXPECT_EQ(connect().value(read + padding), "t");
}

TEST_P(ReusedConnectionTest, a_late_read_of_an_unset_parameter_is_reported_or_null) {
  start_pool({{"default_pool_size", "1"},
              {"load_balance_mode", "off"},
              {"isolate_custom_settings", "off"}});
  const auto read_after = [&](const std::string& first, const std::string& read) {
    visit_as_tenant("SET LOCAL app.tenant = 'a'");
    Connection job = connect();
    job.must(first);
    return job.value(read);
  };
  read_after("BEGIN; SELECT 1", "SELECT current_setting('app.tenant', true)");
  expect_logged("set isolate_custom_settings = on");
  weir_->set("isolate_custom_settings", "");
  weir_->reload();
  for (const char* first : {"BEGIN; SELECT 1", "BEGIN; SET LOCAL app.other = 1", "LISTEN job"}) {
    EXPECT_EQ(read_after(first, "SELECT count(*) FROM doc"), "2") << first;
    EXPECT_EQ(read_after(first, "SELECT current_setting('app.' || 'tenant', true) IS NULL"), "t")
        << first;
  }
}

TEST_P(ReusedConnectionTest, a_custom_startup_parameter_of_another_client_is_null) {
  start_pool({{"default_pool_size", "1"}, {"load_balance_mode", "off"}});
  ASSERT_TRUE(Connection(weir_->conninfo() + " options=-capp.tenant=a").ok());
  EXPECT_EQ(connect().value("SELECT current_setting('app.tenant', true) IS NULL"), "t");
}

TEST_P(ReusedConnectionTest, a_set_that_pgweir_answers_itself_marks_the_next_connection) {
  start_pool({{"default_pool_size", "1"}, {"route", "primary"}, {"num_init_children", "1"}});
  for (int i = 0; i < 4; ++i) {
    {
      Connection web = connect();
      web.must("SET app.tenant = 'a'");
      web.must("SELECT 1");
    }
    EXPECT_EQ(connect().value("SELECT current_setting('app.tenant', true) IS NULL"), "t");
  }
}

TEST_P(ReusedConnectionTest, both_kinds_of_client_keep_their_connections) {
  start_pool({{"load_balance_mode", "off"}, {"num_init_children", "1"}});
  const auto connections = [&] {
    std::set<std::string> pids;
    for (int i = 0; i < 20; ++i) {
      pids.insert(connect().value("SELECT pg_backend_pid() FROM doc"));
      pids.insert(connect().value("SELECT pg_backend_pid(), enter('a')"));
    }
    return pids.size();
  };
  expect_soon("the lookups", [&] {
    const Answer route = connect().exec("SHOW ROUTE $$SELECT enter('a') FROM doc$$");
    return route.text().find("LoadBalanceOff") != std::string::npos;
  });
  connections();
  EXPECT_LE(connections(), 10U) << "not a login for each request";
}

TEST_P(ReusedConnectionTest, a_temporary_table_from_code_hides_the_permanent_one) {
  start_pool({{"load_balance_mode", "off"}, {"default_pool_size", "1"}});
  connect().must(R"(
    CREATE TABLE batch AS SELECT 'permanent' AS v;
    CREATE FUNCTION first_of_batch() RETURNS text LANGUAGE plpgsql
      AS $$BEGIN RETURN (SELECT v FROM batch); END$$;
    CREATE FUNCTION stage() RETURNS void LANGUAGE plpgsql
      AS $$BEGIN CREATE TEMP TABLE batch ON COMMIT DROP AS SELECT 'temporary' AS v; END$$)");
  connect().must("BEGIN; CREATE TEMP TABLE earlier () ON COMMIT DROP; COMMIT");
  // The first call of stage() precedes its lookup.
  for (const char* create :
       {"SELECT stage()", "SELECT stage()", "DO 'BEGIN PERFORM stage(); END'"}) {
    Connection client = connect();
    EXPECT_EQ(client.value("SELECT first_of_batch()"), "permanent");
    client.must("BEGIN");
    client.must(create);
    EXPECT_EQ(client.value("SELECT first_of_batch()"), "temporary") << create;
    client.must("COMMIT");
  }
}

TEST_P(ReusedConnectionTest, a_write_that_outside_ddl_adds_under_a_handler_is_not_lost) {
  const auto define = [&](const std::string& head, const std::string& body) {
    sql(0, "CREATE OR REPLACE FUNCTION " + head + " LANGUAGE plpgsql AS $$BEGIN " + body +
               " RETURN 1; EXCEPTION WHEN division_by_zero OR OTHERS THEN RETURN 0; END$$");
    cluster_.wait_replayed();
  };
  define("visit() RETURNS int", "");
  define("safe() RETURNS int STABLE", "");
  start_pool();
  Connection client = connect();
  client.must("SELECT visit()");
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT safe()"));
  define("visit() RETURNS int", "INSERT INTO written(v) VALUES ('counted');");
  for (int i = 0; i < 20; ++i) client.must("SELECT visit()");
  EXPECT_EQ(sql(0, kCount), "20");
}

} // namespace
} // namespace weir::test
