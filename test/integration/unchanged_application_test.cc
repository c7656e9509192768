// What applications and their neighbors commonly do leaves their reads on the standbys.
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";
const char* const kTenant =
    "SELECT current_setting('app.tenant', true) FROM public.plain WHERE id = 1";
const char* const kStoreTenant =
    "INSERT INTO written(v) VALUES (current_setting('app.tenant')) RETURNING v";
const char* const kList =
    "select set_config(el->>0, el->>1, true) from json_array_elements($1::json) el";

class UnchangedApplicationTest : public NodeFixture {
protected:
  UnchangedApplicationTest() {
    Connection(cluster_.conninfo(0)).must(R"(
      CREATE FUNCTION enter(t text) RETURNS void LANGUAGE plpgsql
        AS $$BEGIN SET LOCAL app.kind = 'web'; PERFORM set_config('app.tenant', upper(t), true); END$$;
      CREATE FUNCTION enter_sql(t text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', t, true)$$;
      CREATE FUNCTION enter_for_good(t text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', t, false)$$;
      CREATE FUNCTION enter_and_lock(t text) RETURNS void LANGUAGE sql AS $$SELECT enter(t); SELECT pg_advisory_xact_lock_shared(1)$$;
      CREATE FUNCTION enter_schema(t text) RETURNS text LANGUAGE sql AS $$SELECT enter(t); SELECT set_config('search_path', 'public', true)$$)");
    cluster_.wait_replayed();
    start({{"pool_mode", "transaction"},
           {"causal_reads", "off"},
           {"load_balance_repeatable_read", "on"}});
  }

  // Compares a transaction that sets its tenant, reads and writes with a direct one. Returns the
  // node of the read.
  int visit(Connection& client, const std::string& set, const std::string& value,
            const std::string& begin = "BEGIN") const {
    Connection direct(cluster_.conninfo(0));
    const auto both = [&](const std::string& text, const Row& values = {}) {
      EXPECT_EQ(client.exec_params(text, values).text(), direct.exec_params(text, values).text())
          << text;
    };
    both(begin);
    both(set, {value});
    both("SAVEPOINT s");
    both("SELECT enter('undone')");
    both("ROLLBACK TO s");
    both(kTenant);
    const int node = weir_->node_of(client, kTenant);
    if (begin == "BEGIN") both(kStoreTenant);
    both("ROLLBACK");
    return node;
  }
};

TEST_F(UnchangedApplicationTest, the_usual_ways_to_set_a_tenant_keep_the_split) {
  Connection client(weir_->conninfo());
  const std::pair<std::string, std::string> ways[] = {
      {kList, R"([["role", "app"], ["app.tenant", "first"], ["App.Tenant", "it's \"\\\n é"]])"},
      {"SELECT set_config(key, value, true) FROM json_each_text($1)",
       R"({"App.Tenant": "first", "role": "app", "app.tenant": "it's \"\\"})"},
      {"SELECT set_config(t.k, t.v, true) FROM jsonb_each_text($1::jsonb) t (k, v)",
       R"({"app.tenant": "last", "App.Tenant": "first"})"},
      {"SELECT set_config(n, v, true) FROM unnest($1::text[], $1::text[]) t (n, v)",
       R"({app.kind,"app.tenant"})"},
      {"SELECT enter($1)", "it's \\"},
      {"SELECT enter_sql($1)", "a"},
      {"SELECT set_config('app.tenant', $1::int::text, true)", "007"},
      {"WITH ctx AS MATERIALIZED (SELECT set_config('app.tenant', $1, true)) SELECT count(*) FROM ctx, plain",
       "a"}};
  for (const auto& way : ways) {
    for (const char* begin :
         {"BEGIN", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"})
      expect_soon(way.first, [&] { return visit(client, way.first, way.second, begin) > 0; });
    EXPECT_EQ(client.value(kTenant), "") << "it has ended with its transaction";
  }
}

TEST_F(UnchangedApplicationTest, code_that_does_more_runs_on_the_primary) {
  Connection client(weir_->conninfo());
  const std::pair<std::string, std::string> ways[] = {
      {kList, R"([["app.tenant", 1.50]])"}, {kList, R"([["app.tenant", "\u0041"]])"},
      {"SELECT enter_for_good($1)", "a"},   {"SELECT enter_and_lock($1)", "a"},
      {"SELECT enter_schema($1)", "a"},     {"SELECT enter($1), txid_current() > 0", "a"}};
  for (const auto& [set, value] : ways) {
    visit(client, set, value);
    expect_soon("the lookups", [&] { return visit(client, "SELECT enter($1)", "b") > 0; });
    EXPECT_EQ(visit(client, set, value), 0) << set << value;
  }
  client.must("BEGIN; SELECT enter('kept'); SAVEPOINT s; SELECT enter('undone')");
  client.must("ROLLBACK TO s");
  EXPECT_EQ(client.value(kStoreTenant), "KEPT");
  client.must("COMMIT");
}

TEST_F(UnchangedApplicationTest, ddl_affects_only_what_it_could_have_changed) {
  Connection client(weir_->conninfo());
  Connection owner(weir_->conninfo("postgres"));
  Connection neighbor(weir_->conninfo("postgres", "postgres"));
  ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  for (const char* ddl :
       {"CREATE SCHEMA s CREATE TABLE plain ()", "DROP SCHEMA s CASCADE",
        "DO 'BEGIN CREATE TABLE t (); END'", "CREATE DATABASE scratch", "DROP DATABASE scratch"}) {
    neighbor.must(ddl);
    EXPECT_GT(weir_->node_of(client, kRead), 0) << ddl;
  }
  for (const char* ddl : {"CREATE SCHEMA tenant; DROP SCHEMA tenant",
                          "CREATE TYPE shade AS ENUM ('ok')", "CREATE ROLE r; DROP ROLE r"}) {
    owner.must(ddl);
    EXPECT_GT(weir_->node_of(client, kRead), 0) << ddl;
  }
  owner.must("CREATE SCHEMA app AUTHORIZATION app CREATE UNLOGGED TABLE plain (id int, v text)");
  EXPECT_EQ(weir_->node_of(client, kRead), 0);
}

// The lookup of a table with many partitions is expensive, and would be postponed after a
// migration.
TEST_F(UnchangedApplicationTest, a_migration_elsewhere_pins_nobody) {
  Connection(cluster_.conninfo(0)).must(R"(
    CREATE TABLE event (day int) PARTITION BY LIST (day);
    DO $$BEGIN FOR i IN 1..250 LOOP
      EXECUTE format('CREATE TABLE event_%s PARTITION OF event FOR VALUES IN (%1$s)', i);
    END LOOP; END$$)");
  cluster_.wait_replayed();
  const char* const read = "SELECT count(*) FROM event WHERE day = 1";
  Connection client(weir_->conninfo());
  Connection neighbor(weir_->conninfo("postgres", "postgres"));
  ASSERT_TRUE(weir_->reaches_standby(client, read));
  for (const char* ddl : {"CREATE SCHEMA tenant; DROP SCHEMA tenant", "CREATE TABLE t ()",
                          "DO 'BEGIN DROP TABLE t; END'"}) {
    neighbor.must(ddl);
    EXPECT_GT(weir_->node_of(client, read), 0) << ddl;
    for (const Row& pin : console("SHOW PINS").rows)
      EXPECT_TRUE(pin.at(0) != "app" || pin.at(2) == "0") << ddl << ": " << *pin.at(1);
  }
}

TEST_F(UnchangedApplicationTest, advice_names_what_moved_a_transaction) {
  Connection client(weir_->conninfo());
  const auto advises = [&](const std::string& text) {
    return console("SHOW ADVICE").text().find(text) != std::string::npos;
  };
  expect_soon("the culprit", [&] {
    console("RESET STATEMENTS");
    for (const char* text : {"BEGIN", "SELECT pg_sleep(0.01), txid_current()", kRead, "COMMIT",
                             "BEGIN ISOLATION LEVEL REPEATABLE READ", kCount, "COMMIT"})
      client.must(text);
    return advises("(VolatileFunction)") && advises("load_balance_repeatable_read");
  });
  EXPECT_EQ(std::ranges::count(console("SHOW ADVICE").rows.at(0), "VolatileFunction"), 1)
      << "the heaviest statement comes first";

  expect_soon("the cause of a move", [&] {
    console("RESET STATEMENTS");
    client.must("BEGIN");
    const bool began_on_standby = weir_->node_of(client, kRead) > 0;
    client.must(std::string("/*pgweir: primary*/ ") + kCount);
    client.must("COMMIT");
    return began_on_standby && advises("HintPrimary");
  });
}

} // namespace
} // namespace weir::test
