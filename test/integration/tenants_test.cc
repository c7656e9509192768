// No client loses its settings silently, or gets those of another (rules 45 and 46).
#include <gtest/gtest.h>

#include <deque>

#include "test/support/raw_client.h"
#include "test/support/tenant_fixture.h"

namespace weir::test {
namespace {

class TenantsTest : public TenantFixture {
protected:
  static std::string on_primary(Connection& client, const std::string& sql) {
    return client.value("/*NO LOAD BALANCE*/ " + sql);
  }
  void start_with_connect_query(const std::string& sql, Settings more = {}) {
    more.insert({"load_balance_mode", "off"});
    start_pool(std::move(more), "[databases]\napp = connect_query='" + sql + "'\n");
  }
  std::string advice() const {
    return Connection(weir_->conninfo("postgres", "pgweir")).exec("SHOW ADVICE").text();
  }
};

TEST_F(TenantsTest, a_pin_that_gives_way_keeps_the_tenant) {
  start_pool();
  Connection other = connect();
  for (const TenantSetter& setter : tenant_setters("2")) {
    Connection client = connect();
    ASSERT_TRUE(client.exec_params(setter.sql, setter.values).ok()) << setter.sql;
    EXPECT_EQ(on_primary(other, kReadTenants), "1,2,3") << setter.sql;
    EXPECT_EQ(client.value(kReadTenants), "2") << setter.sql;
  }
}

TEST_F(TenantsTest, a_migration_keeps_the_tenant) {
  start_pool();
  Connection client = connect();
  client.must("CREATE TABLE added (); SELECT by_table(2)");
  Connection other = connect();
  EXPECT_EQ(on_primary(other, kReadTenants), "1,2,3");
  EXPECT_EQ(client.value(kReadTenants), "2");
}

TEST_F(TenantsTest, a_name_that_only_the_client_uses_is_kept) {
  direct_.must("CREATE FUNCTION wrapper(v int) RETURNS void LANGUAGE plpgsql AS "
               "$$BEGIN PERFORM by_name('own.x', v::text); END$$");
  start_pool();
  Connection other = connect();
  for (const TenantSetter& setter :
       std::vector<TenantSetter>{{"SELECT by_name('own.x'::text, lower('7')) FROM t"},
                                 {"SELECT wrapper(7)"},
                                 {"DO $$BEGIN PERFORM by_name('own.x', '7'); END$$"},
                                 {"SELECT by_sql($1, '7')", {"Own.X"}},
                                 {"SELECT set_config($1, '7', false), now()", {"own.x"}},
                                 {"SELECT run('SELECT set_config(''own.x'', ''7'', false)')"},
                                 {"SELECT run($1)", {R"(set session "own"."x" to 7)"}}}) {
    Connection client = connect();
    ASSERT_TRUE(client.exec_params(setter.sql, setter.values).ok()) << setter.sql;
    EXPECT_EQ(on_primary(other, "SELECT current_setting('own.x', true)"), "") << setter.sql;
    EXPECT_EQ(client.exec("SHOW own.x").value(), "7") << setter.sql;
  }
}

TEST_F(TenantsTest, a_computed_name_keeps_the_connection) {
  direct_.must("CREATE FUNCTION by_suffix(k text) RETURNS void LANGUAGE plpgsql AS "
               "$$BEGIN EXECUTE format('SET own.%s = 7', k); END$$");
  start_pool({{"query_wait_timeout", "1"}});
  std::string many = "SELECT ";
  for (int i = 0; i < 250; ++i) many += "'file" + std::to_string(i) + ".txt', ";
  for (const std::string& sql :
       {std::string("SELECT by_suffix('x')"), std::string("SELECT by_name('own' || '.x', '7')"),
        many + "by_name('own.x', '7')"}) {
    Connection other = connect();
    Connection client = connect();
    client.must(sql);
    EXPECT_FALSE(other.exec("SELECT txid_current()").ok()) << sql;
    EXPECT_EQ(client.exec("SHOW own.x").value(), "7") << sql;
    client.must("DISCARD ALL");
  }
  EXPECT_TRUE(weir_->logged("\"by_suffix\" sets a parameter whose name pgweir cannot determine"));
}

TEST_F(TenantsTest, a_computed_name_gives_way_if_nothing_can_be_lost) {
  direct_.must(
      "CREATE FUNCTION put(k text, is_local bool = true) RETURNS text LANGUAGE sql AS "
      "$$SELECT set_config('own.' || k, '7', is_local)$$; "
      "CREATE FUNCTION keep(is_local bool = false) RETURNS text LANGUAGE sql AS $$SELECT put('x', is_local)$$");
  start_pool({{"query_wait_timeout", "2"}});
  const auto gives_way = [this](const std::string& sql, const Row& values = {}) {
    Connection other = connect();
    Connection client = connect();
    EXPECT_TRUE(client.exec_params(sql, values).ok()) << sql;
    return other.exec("SELECT txid_current()").ok();
  };
  EXPECT_TRUE(
      gives_way("SELECT set_config('own.' || $1, '7', true) WHERE false IS NOT NULL", {"x"}));
  EXPECT_TRUE(
      gives_way("SELECT set_config(name, 'off', false) FROM pg_settings WHERE name = 'jit'"));
  // Only a constant proves the scope.
  EXPECT_FALSE(gives_way("SELECT put('x', 1 = 0)"));
  EXPECT_FALSE(gives_way("SELECT set_config('own.' || $1, '7', $2)", {"x", "n"}));
  start_pool({{"pin_computed_settings", "off"}});
  EXPECT_TRUE(gives_way("SELECT keep()"));
}

TEST_F(TenantsTest, the_list_does_not_hide_a_setting_that_another_function_runs) {
  direct_.must("CREATE FUNCTION wrapper(t int) RETURNS void LANGUAGE sql AS "
               "$$SELECT run(format('SET app.tenant = %L', t))$$");
  start_pool({{"session_safe_function_list", "'wrapper'"}});
  Connection client = connect();
  Connection other = connect();
  client.must("SELECT wrapper(2)");
  EXPECT_EQ(on_primary(other, kReadTenants), "1,2,3");
  EXPECT_EQ(client.value(kReadTenants), "2");
}

TEST_F(TenantsTest, reset_finds_a_custom_parameter_from_a_function_of_connect_query) {
  start_with_connect_query("SELECT qc.by_format(1)", {{"pool_mode", "session"}});
  Connection client = connect();
  for (const char* sql : {"RESET app.tenant", "RESET ALL", "DISCARD ALL"}) {
    client.must("SET app.tenant = 2");
    client.must(sql);
    EXPECT_EQ(client.value(kReadTenants), "1") << sql;
  }
}

TEST_F(TenantsTest, a_cached_plan_does_not_keep_another_role) {
  direct_.must(
      "GRANT USAGE ON SCHEMA qc TO PUBLIC; "
      "CREATE FUNCTION me() RETURNS name IMMUTABLE LANGUAGE sql AS 'SELECT current_user'; "
      "CREATE FUNCTION inside() RETURNS name LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT me()); END'");
  start_pool({{"load_balance_mode", "off"}});
  std::deque<Connection> clients;
  for (const std::string role : {"app", "weir_trust", "app"}) {
    Connection& client =
        clients.emplace_back(weir_->conninfo("postgres") + " options='-c search_path=qc'");
    client.must("SET ROLE " + role);
    EXPECT_EQ(client.value("SELECT inside()"), role);
  }
}

TEST_F(TenantsTest, a_session_without_hidden_state_returns_to_the_standbys) {
  start_pool({{"default_pool_size", "5"}});
  for (const std::vector<std::string>& steps : std::vector<std::vector<std::string>>{
           {"SELECT evaluate('SELECT 1')"},
           {"CREATE FUNCTION pg_temp.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
            "SELECT pg_temp.f()", "DROP FUNCTION pg_temp.f()"}}) {
    Connection client = connect();
    for (const std::string& sql : steps) client.must(sql);
    EXPECT_TRUE(weir_->reaches_standby(client, "TABLE t")) << steps[0];
  }
}

TEST_F(TenantsTest, what_a_replaced_function_has_set_is_removed) {
  const std::string create = "CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE sql AS ";
  direct_.must(create + "$$SELECT ''$$");
  start_pool({{"load_balance_mode", "off"}});
  Connection client = connect();
  Connection other = connect();
  client.must("SELECT f()");
  other.must(kReadTenants); // waits for the lookup of f()
  direct_.must(create + "$$SELECT set_config('app.tenant', '2', false)$$");
  client.must("SELECT f()");
  expect_soon("a reset", [&] { return other.value(kReadTenants) == "1,2,3"; });
}

TEST_F(TenantsTest, reset_within_a_request_finds_the_startup_value_or_fails) {
  start_pool();
  const std::string request = "RESET search_path; SELECT current_schema()";
  Connection unopened = connect();
  unopened.must("BEGIN");
  EXPECT_EQ(unopened.value(request), "qc");
  unopened.must("COMMIT");
  Connection open = connect();
  open.must("BEGIN; INSERT INTO t VALUES (2)");
  open.must("RESET ALL; CLOSE ALL; SELECT pg_advisory_unlock_all()");
  EXPECT_EQ(open.exec(request).sqlstate, "0A000");
  EXPECT_EQ(open.exec("COMMIT").tag, "ROLLBACK");
  EXPECT_EQ(open.value("SELECT count(*) FROM t"), "1");
}

// JDBC closes its connection when client_encoding or DateStyle is reported with another value.
TEST_F(TenantsTest, a_reset_reports_only_the_final_values) {
  start_pool();
  RawClient client(weir_->port());
  client.login("app", "app", {{"DateStyle", "German, DMY"}, {"client_encoding", "LATIN1"}});
  for (const char* reset : {"RESET ALL", "DISCARD ALL", "RESET DateStyle"}) {
    for (const Message& message : client.ask(msg::query(reset)))
      EXPECT_NE(message.tag, 'S') << reset << ": " << message.body;
  }
  client.ask(msg::query("SET DateStyle = ISO"));
  EXPECT_EQ(std::ranges::count(client.ask(msg::query("RESET ALL")), 'S', &Message::tag), 1);
}

TEST_F(TenantsTest, a_transaction_that_cannot_leave_its_standby_refuses_a_session_setting) {
  start_pool({{"load_balance_repeatable_read", "on"}});
  Connection client = connect();
  client.must("SELECT by_constant(1)");
  ASSERT_TRUE(weir_->reaches_standby(client, "TABLE t"));
  expect_soon("a snapshot on a standby", [&] {
    client.must("ROLLBACK");
    client.must("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
    return weir_->node_of(client, "TABLE t") > 0;
  });
  EXPECT_EQ(client.exec("SELECT by_constant(2)").sqlstate, "0A000");
}

TEST_F(TenantsTest, resets_return_to_what_connect_query_has_set) {
  direct_.must("CREATE FUNCTION init() RETURNS void LANGUAGE plpgsql AS $$BEGIN "
               "SET TIME ZONE 'Asia/Tokyo'; SET search_path = qc2; SET log_temp_files = 1; "
               "SET ROLE app; "
               "PERFORM set_config('own' || '.x', 'base', false); END$$");
  const std::string show = "SELECT concat_ws(' ', current_setting('timezone'), current_schema(), "
                           "current_user, current_setting('own.x'))";
  const std::string baseline = "Asia/Tokyo qc2 app base";
  start_with_connect_query("SELECT qc.init()");
  Connection other(weir_->conninfo("postgres"));
  for (const char* sql :
       {"SET TIME ZONE 'Europe/Paris'", "SET search_path = qc", "SET ROLE weir_trust",
        "SET SESSION AUTHORIZATION weir_trust", "SET own.x = 1", "SET own.x = 2", "RESET ROLE",
        "RESET ALL", "DISCARD ALL", "DO $$BEGIN RESET timezone; RESET ROLE; END$$"}) {
    Connection client(weir_->conninfo("postgres"));
    client.must(sql);
    client.must(show);
    EXPECT_EQ(other.value(show), baseline) << sql;
  }
  for (const char* sql : {"BEGIN", "SET ROLE weir_trust", "RESET ROLE", "RESET ALL"})
    other.must(sql);
  EXPECT_EQ(other.value(show), baseline);
  EXPECT_EQ(other.parameter("TimeZone"), "Asia/Tokyo");
  other.must("COMMIT");
}

TEST_F(TenantsTest, a_setting_that_connect_query_has_too_causes_no_reset) {
  direct_.must("CREATE SEQUENCE runs");
  start_with_connect_query("SET TIME ZONE UTC; SELECT nextval(''qc.runs'')");
  Connection client(weir_->conninfo() + " options='-c TimeZone=Europe/Paris -c own.x=1'");
  Connection other = connect();
  std::string runs;
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(client.value("SHOW timezone"), "Europe/Paris");
    EXPECT_EQ(other.value("SHOW timezone"), "UTC");
    if (i == 0) runs = direct_.value("TABLE runs");
  }
  EXPECT_EQ(direct_.value("TABLE runs"), runs);
}

TEST(TenantsWithoutPrivilegeTest, settings_that_cannot_be_read_are_not_lost) {
  const Cluster cluster;
  Connection(cluster.conninfo(0)).must(kTenantObjects);
  Connection(cluster.conninfo(0, "postgres"))
      .must("REVOKE SELECT ON pg_settings, pg_policy FROM PUBLIC; "
            "GRANT SELECT ON pg_settings, pg_policy TO weir_check");
  Pgweir weir(cluster,
              {{"pool_mode", "transaction"},
               {"load_balance_mode", "off"},
               {"default_pool_size", "1"},
               {"uncertain_pin_timeout", "1"},
               {"query_wait_timeout", "2"}},
              Pgweir::Unstarted{});
  weir.add_file("pgweir.conf", read_file(weir.config_file()) +
                                   "[databases]\napp = connect_query='SELECT by_format(1)'\n");
  weir.start();
  Connection client(weir.conninfo());
  Connection other(weir.conninfo());
  client.must("SET app.tenant = 2");
  EXPECT_EQ(other.value(kReadTenants), "1");
  EXPECT_TRUE(weir.logged("cannot read what connect_query"));
  client.must("SELECT by_format(3)");
  EXPECT_FALSE(other.exec(kReadTenants).ok());
  EXPECT_EQ(client.value(kReadTenants), "3");
  EXPECT_TRUE(weir.logged("cannot find the parameters that the database's code reads"));
}

TEST_F(TenantsTest, a_listed_function_selects_the_tenant_of_a_write) {
  for (const char* list : {"session_safe_function_list", "read_only_function_list"}) {
    start_pool({{list, "'enter'"}, {"causal_reads", "off"}});
    Connection client = connect();
    client.must("SELECT enter(2)");
    ASSERT_TRUE(weir_->reaches_standby(client, "TABLE doc"));
    for (int i = 0; i < 10; ++i) {
      client.must("BEGIN");
      client.must("SELECT enter(2)");
      EXPECT_EQ(client.exec("UPDATE doc SET tenant = tenant").tag, "UPDATE 1") << list;
      client.must("ROLLBACK");
    }
  }
}

TEST_F(TenantsTest, the_cache_is_not_used_after_a_listed_function) {
  start_pool({{"memory_cache_enabled", "on"}, {"session_safe_function_list", "'enter,evaluate'"}});
  Connection client = connect();
  EXPECT_EQ(cached(client, kReadTenants), "1,2,3");
  for (int i = 0; i < 12; ++i) {
    const std::string tenant = std::to_string(1 + (i % 3));
    const std::string call = "SELECT enter(" + tenant + ")";
    client.must("BEGIN");
    client.must(i % 2 == 0 ? call : "SELECT evaluate('" + call + "')");
    EXPECT_EQ(client.value(kReadTenants), tenant) << i;
    client.must("COMMIT");
  }
}

TEST_F(TenantsTest, the_list_also_excuses_what_a_function_calls) {
  direct_.must(
      "CREATE FUNCTION wrapper() RETURNS text STABLE LANGUAGE sql AS $$SELECT evaluate('SELECT 1')$$");
  start_pool({{"session_safe_function_list", "'wrapper'"}});
  Connection client = connect();
  EXPECT_TRUE(weir_->reaches_standby(client, "SELECT wrapper()"));
}

TEST_F(TenantsTest, a_cached_plan_does_not_keep_another_tenant) {
  direct_.must(
      "CREATE FUNCTION setting() RETURNS int STABLE RETURN current_setting('app.tenant')::int; "
      "CREATE FUNCTION folded() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT setting()'; "
      "ALTER POLICY own ON doc USING (tenant = folded()); "
      "CREATE FUNCTION inside() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (TABLE doc); END'");
  start_pool({{"backend_weight2", "0"}});
  for (int i = 0; i < 9; ++i) {
    const std::string tenant = std::to_string(1 + (i % 3));
    Connection client = connect();
    client.prepare("s", kReadTenants);
    client.must("BEGIN");
    client.must("SET LOCAL app.tenant = " + tenant);
    EXPECT_EQ(client.exec_prepared("s", {}).value(), tenant) << i;
    EXPECT_EQ(client.value("SELECT inside()"), tenant) << i;
    client.must("COMMIT");
  }
  Connection client = connect();
  client.must("SET app.tenant = 1");
  expect_soon("advice", [&] {
    client.must(kReadTenants);
    return contains(advice(), "Declare function qc.folded STABLE");
  });
}

TEST_F(TenantsTest, no_advice_hides_a_function_that_sets_the_tenant) {
  start_pool();
  Connection client = connect();
  expect_soon("advice", [&] {
    client.must("SELECT by_format(1)");
    client.must("DISCARD ALL");
    return contains(advice(), "That code sets a parameter");
  });
  EXPECT_FALSE(contains(advice(), "session_safe_function_list")) << advice();
}

} // namespace
} // namespace weir::test
