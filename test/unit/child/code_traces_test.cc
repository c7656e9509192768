#include "child/routing/code_traces.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "child/routing/executed_text.h"
#include "child/routing/reached_code.h"

namespace weir::child {
namespace {

using Names = std::vector<std::string>;

CodeTraces traces_of(const std::string& text) {
  CodeTraces traces;
  add_traces(text, traces);
  return traces;
}

struct Case {
  std::string text;
  bool quiet = false;
  Names parameters = {};
  bool bound = false;
  bool unclear = false;
  bool unseen = false;
};

TEST(CodeTraces, table) {
  const std::vector<Case> cases = {
      {"BEGIN INSERT INTO audit(what) VALUES (NEW.v); RETURN NEW; END", true},
      {"BEGIN UPDATE t SET x = 1, y.z = 2 WHERE id = OLD.id; RETURN NULL; END", true},
      {"INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET x = 2", true},
      {"BEGIN SET work_mem = '3MB'; END", false},
      {"BEGIN SET LOCAL work_mem = '3MB'; SET LOCAL app.x = 1; END", true},
      {"SELECT set_config('request.user', $1, true), set_config($2, $3, TRUE )", true},
      {"SELECT set_config('a.b', f(1, true), false)", false, {"a.b"}},
      {"SELECT set_config('a.b', set_config('c.d', 'x', false), true)", false, {"c.d"}},
      {"SELECT set_config('a.b', ')', is_local)", false, {"a.b"}},
      {"BEGIN SET App.Tenant TO 'seven'; END", false, {"app.tenant"}},
      {"BEGIN SET SESSION \"app\".\"tenant\" = 'seven'; END", false, {"app.tenant"}},
      {"UPDATE t SET x = 1; SET app.tenant = 2", false, {"app.tenant"}},
      {"PERFORM set_config('app.tenant', v, false)", false, {"app.tenant"}},
      {"PERFORM set_config ( 'app.tenant'::text , v, false)", false, {"app.tenant"}},
      {"DO 'BEGIN PERFORM set_config(''app.tenant'', ''x'', false); END'", false, {"app.tenant"}},
      {"SELECT pg_catalog.set_config(E'app.tenant', 'x', false)", false, {"app.tenant"}},
      {"SELECT set_config('work_mem', '3MB', false)", false},
      {"SELECT set_config($1, $2, false)", false, {}, true},
      {"SELECT set_config('app.' || 'tenant', 'x', false)", false, {}, false, true},
      {"SELECT set_config(n, 'x', false)", false, {}, false, true},
      {"EXECUTE format('SET app.tenant = %L', v)", false, {"app.tenant"}},
      {"EXECUTE format('SET %I = %L', n, v)", false, {}, false, true},
      {"EXECUTE 'SET app.' || n || ' = 1'", false, {}, false, true},
      {"EXECUTE 'SET ' || n", false, {}, false, true},
      {"EXECUTE format('UPDATE %I SET %I = 1', t, c)", false},
      // Texts that can be read where they stand, or are plainly no SET.
      {"BEGIN EXECUTE 'SET app.tenant = 1'; END", false, {"app.tenant"}},
      {"BEGIN EXECUTE 'SET app . tenant = 1'; END", false, {"app.tenant"}},
      {"BEGIN EXECUTE format('INSERT INTO t VALUES (%L, %2$L)', a, b); END", false},
      {"BEGIN EXECUTE 'SELECT count(*) FROM t WHERE x = ' || quote_literal(v) || ' AND y' INTO n; END",
       false},
      {"BEGIN RETURN QUERY EXECUTE 'SELECT * FROM t WHERE x = $1' USING n; END", false},
      {"BEGIN EXECUTE 'SELECT x ' || 'FROM t'; END", false},
      {"BEGIN EXECUTE $q$SELECT 'x' FROM t$q$; END", false},
      {"BEGIN EXECUTE format('DROP TABLE IF EXISTS %I', t); END", false},
      {"BEGIN FOR r IN EXECUTE 'SELECT x FROM t' LOOP NULL; END LOOP; END", false},
      {"DECLARE q text; BEGIN q := 'SELECT x FROM t'; q := q || ' LIMIT 1'; EXECUTE q INTO n; END",
       false},
      {"CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()", false},
      {"GRANT EXECUTE ON FUNCTION f() TO a", false},
      {"BEGIN EXECUTE format('SET LOCAL app.%I = %L', n, v); END", false},
      {"BEGIN EXECUTE 'SET ROLE ' || quote_ident(r); END", false},
      {"BEGIN\n  -- we execute the rules of today\n  NULL;\nEND", false},
      // Nobody knows what stands behind a name that is made up, nor what else does where it is put.
      {"BEGIN EXECUTE format('SELECT %I(1)', f); END", false, {}, false, true},
      {"BEGIN RETURN QUERY EXECUTE 'SELECT * FROM t WHERE x = ' || n; END", false, {}, false, true},
      {"BEGIN EXECUTE format('SELECT x FROM t WHERE y = %s', v); END", false, {}, false, true},
      {"BEGIN EXECUTE 'SELECT x FROM t WHERE y = ''' || quote_literal(v) || ''''; END",
       false,
       {},
       false,
       true},
      {"BEGIN EXECUTE 'DROP TABLE ' || t; END", false, {}, false, true},
      {"BEGIN EXECUTE format('DROP TABLE %I; SELECT 1', t); END", false, {}, false, true},
      {"DECLARE q text := 'DELETE FROM ' || t; BEGIN EXECUTE q; END", false, {}, false, true},
      {"DO 'BEGIN EXECUTE ''DELETE FROM '' || t; END'", false, {}, false, true},
      // All others set nobody knows what.
      {"BEGIN EXECUTE 'SET app' || ' . tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE format('SET LOCAL %I = 1', n); END", false, {}, false, true},
      {"BEGIN EXECUTE 'SELECT set_config' || '(''app'' || ''.x'', v, false)'; END",
       false,
       {},
       false,
       true},
      {"DECLARE q text := 'SET app'; BEGIN q := q || ' . tenant = 1'; EXECUTE q; END",
       false,
       {},
       false,
       true},
      {"DECLARE q text := 'SELECT set_con'; BEGIN q := q || 'fig(n, v, false)'; EXECUTE q; END",
       false,
       {},
       false,
       true},
      {"SELECT set_config($1 || 'x', 'x', false)", false, {}, false, true},
      {"SELECT set_config('a.b'::text || 'c', 'x', false)", false, {}, false, true},
      {"SELECT table_to_xml('v', true, true, '')", false},
      {"SELECT table_to_xml(('v' || 'w')::regclass, true, true, '')", false, {}, false, true},
      {"SELECT schema_to_xml('s', true, true, '')", false, {}, false, true},
      {"SELECT * FROM crosstab('SELECT 1') AS t(x int)", false},
      {"SELECT * FROM crosstab('SELECT ' || v) AS t(x int)", false, {}, false, true},
      {"BEGIN\n  /* -- */ EXECUTE r.v;\nEND", false, {}, false, true},
      {"BEGIN\n  q := '--'; EXECUTE q || v;\nEND", false, {}, false, true},
      {"BEGIN EXECUTE 'SET app.ten' || 'ant = 1'; END", false, {"app.ten"}, false, true},
      {"BEGIN EXECUTE 'SET app/**/.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE E'SET app\\x2etenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE U&'SET app\\002etenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE 'SET app' '.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE 'S' || 'ET app.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE '' || v; END", false, {}, false, true},
      {"BEGIN EXECUTE concat('SET app', '.tenant = 1'); END", false, {}, false, true},
      {"BEGIN EXECUTE format('SET %s.%s = 1', a, b); END", false, {}, false, true},
      {"BEGIN EXECUTE replace('SELECT', 'SELECT', v); END", false, {}, false, true},
      {"BEGIN EXECUTE convert_from(v, 'UTF8'); END", false, {}, false, true},
      {"BEGIN EXECUTE $q$SET app$q$ || $q$.tenant = 1$q$; END", false, {}, false, true},
      {"BEGIN EXECUTE 'SELECT 1; SET app' || '.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE 'SELECT set_con' || 'fig(n, v, false)'; END", false, {}, false, true},
      {"BEGIN EXECUTE format('SELECT %s(1)', f); END", false, {}, false, true},
      {"BEGIN EXECUTE ('SET app') || '.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE format('SET app') || '.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE 'SET app' COLLATE \"C\" || '.tenant = 1'; END", false, {}, false, true},
      {"BEGIN EXECUTE NEW.v; END", false, {}, false, true},
      {"BEGIN EXECUTE TG_ARGV[0]; END", false, {}, false, true},
      {"BEGIN EXECUTE q || v; END", false, {}, false, true},
      {"DECLARE q text; BEGIN SELECT v INTO q FROM t; EXECUTE q; END", false, {}, false, true},
      {"DECLARE q text := 'SELECT 1'; BEGIN q := v; EXECUTE q; END", false, {}, false, true},
      {"DECLARE q text := 'SELECT 1'; BEGIN q = v; EXECUTE q; END", false, {}, false, true},
      {"BEGIN FOR q IN SELECT v FROM t LOOP EXECUTE q; END LOOP; END", false, {}, false, true},
      {"SELECT query_to_xml('SELECT 1', true, true, '')", false},
      {"SELECT query_to_xml(v, true, true, '') FROM t", false, {}, false, true},
      {"SELECT setseed(0.5)", false, {}, false, false, true},
      {"SET SEED = 0.5", false, {}, false, false, true},
      {"SET LOCAL seed = 0.5", false, {}, false, false, true},
      {"SELECT set_config('seed', '0.5', true)", false, {}, false, false, true},
      {"SELECT set_config('seed', '0.5', false)", false, {}, false, false, true},
      {"LOAD 'auto_explain'", false, {}, false, false, true},
      {"-- the load of the machine", true},
      {"SELECT dblink_connect('a', 'b')", false, {}, false, false, true},
      {"SELECT dblink('a', 'b')", false},
      {"SELECT pg_create_physical_replication_slot('a', true, true)",
       false,
       {},
       false,
       false,
       true},
      {"CREATE TEMP TABLE t (x int)", false},
      {"SELECT pg_advisory_unlock(1)", false},
      {"PERFORM pg_try_advisory_lock_shared(1)", false},
      {"LISTEN a", false},
      {"EXECUTE q", false},
      {"RESET ALL", false},
      {"DISCARD ALL", false},
      {"", true},
      {"set", false},
      {"set_config", false},
      {"set_config(", false, {}, false, true},
      {"set_config('", false, {}, false, true},
  };
  for (const Case& c : cases) {
    const CodeTraces traces = traces_of(c.text);
    EXPECT_EQ(traces.quiet, c.quiet) << c.text;
    EXPECT_EQ(traces.parameters, c.parameters) << c.text;
    EXPECT_EQ(traces.bound_names, c.bound) << c.text;
    EXPECT_EQ(traces.unclear_names, c.unclear) << c.text;
    EXPECT_EQ(traces.unseen, c.unseen) << c.text;
  }
}

TEST(CodeTraces, names_of_relations_that_are_made_up) {
  for (
      const char* text :
      {"format('INSERT INTO %I VALUES ($1)', t) USING v",
       "'SELECT count(*) FROM ' || quote_ident(t) INTO n",
       "format('INSERT INTO %I.%I (a, b) VALUES (%L, now())', s, t, v)",
       "format('INSERT INTO %I(a) SELECT %I FROM x.%I WHERE %I = $1 AND y > %L', t, c, t, c, v)",
       "format('UPDATE ONLY %I SET %I = $1', t, c) USING v",
       "'TRUNCATE ' || quote_ident(t) || ', u'", "format('DELETE FROM %I', t)",
       "format('CREATE TABLE IF NOT EXISTS %I PARTITION OF %I FOR VALUES FROM (%L) TO (%L)', t, p, a, b)",
       "format('CREATE INDEX ON %I (x)', t)", "format('ALTER TABLE %I.%I RENAME TO %I', s, t, u)",
       "format('REFRESH MATERIALIZED VIEW %I', v)",
       "format('SELECT max(%I) AS %I FROM %I t JOIN %I u ON t.%I = u.%I', a, b, c, d, e, f)",
       "'INSERT INTO ' || quote_ident(t) || '_old VALUES ($1.*)' USING OLD"}) {
    const CodeTraces traces = traces_of("BEGIN EXECUTE " + std::string(text) + "; END");
    EXPECT_TRUE(traces.any_relation && traces.runs_texts && !traces.unclear_names) << text;
  }
  EXPECT_TRUE(
      traces_of(
          "DECLARE q text := format('SELECT x FROM %I', t); BEGIN q := q || ' WHERE x > 1'; EXECUTE q; END")
          .any_relation);
  // Behind these names stand functions and types, or it cannot be told.
  for (const char* text :
       {"format('SELECT %I(1)', f)", "format('SELECT %I.%I (1)', s, f)",
        "format('SELECT * FROM %I(1)', f)", "format('SELECT 1::%I', t)",
        "format('SELECT 1::%I.%I', s, t)", "format('SELECT %I ''x''', t)",
        "format('SELECT %I %L', t, v)", "format('SELECT CAST(1 AS %I)', t)",
        "format('SELECT 1 OPERATOR(%I.+) 1', s)", "format('CREATE TABLE t (x %I)', t)",
        "format('ALTER TABLE t ADD COLUMN x %I', t)",
        "format('CREATE FUNCTION %I() RETURNS int AS $$SELECT 1$$ LANGUAGE sql', f)",
        "format('CALL %I()', p)", "format('DO %I', p)", "'SELECT f' || quote_ident(t) || '(1)'",
        "format('INSERT INTO %I VALUES (1); SELECT 1', t)",
        "format('SELECT set_config(%I, ''x'', false) FROM t', c)",
        "format('INSERT INTO %s VALUES (1)', t)", "format('SELECT ''%I'' FROM t', t)"}) {
    const CodeTraces traces = traces_of("BEGIN EXECUTE " + std::string(text) + "; END");
    EXPECT_TRUE(traces.unclear_names && !traces.any_relation) << text;
  }
  EXPECT_TRUE(
      traces_of("DECLARE q text := format('SELECT %I', f); BEGIN q := q || ' (1)'; EXECUTE q; END")
          .unclear_names);
}

// While something keeps the connection, only these are reasons to ask again.
TEST(CodeTraces, what_may_end_a_reason) {
  for (const char* text :
       {"DROP TABLE t", "PERFORM pg_advisory_unlock(1)", "SELECT pg_advisory_unlock_all()",
        "CLOSE c", "UNLISTEN *", "DISCARD TEMP", "DEALLOCATE p"}) {
    EXPECT_TRUE(traces_of(text).ends) << text;
  }
  EXPECT_FALSE(
      traces_of("INSERT INTO audit VALUES (1); UPDATE t SET x = 1; SELECT pg_advisory_lock(1)")
          .ends);
}

TEST(CodeTraces, what_runs_what_it_is_given) {
  for (const char* text : {"BEGIN EXECUTE q; END", "SELECT query_to_xml(q, true, true, '')"})
    EXPECT_TRUE(traces_of(text).runs_texts) << text;
  EXPECT_FALSE(traces_of("SELECT f('x')").runs_texts);
}

TEST(CodeTraces, what_runs_its_own_parameter) {
  EXPECT_TRUE(traces_of("BEGIN EXECUTE q; RETURN 1; END").runs_given);
  EXPECT_FALSE(traces_of("BEGIN EXECUTE q; RETURN 1; END").unclear_names);
  for (const char* text : {"SELECT query_to_xml($1, true, true, '')",
                           "SELECT table_to_xml($1::regclass, true, true, '')", "crosstab  "})
    EXPECT_TRUE(traces_of(text).runs_given) << text;
  const auto alone =
      traces_of_reached({{"", "pg_cast"}, {"", "BEGIN EXECUTE q; END"}, {"end", ""}});
  ASSERT_TRUE(alone);
  EXPECT_TRUE(alone->runs_given && !alone->unclear_names);
  const auto called = traces_of_reached({{"", "pg_cast"},
                                         {"", "BEGIN EXECUTE q; END"},
                                         {"", "SELECT runs('SET ap' || v)"},
                                         {"end", ""}});
  ASSERT_TRUE(called);
  EXPECT_TRUE(called->unclear_names) << "its caller makes it up";
}

TEST(ExecutedText, what_clients_give) {
  for (const char* text :
       {"SELECT f('SET app.x = 1')", "SELECT * FROM s.f($1, 'it''s', 3)", "SELECT f('a'::text);",
        "SELECT query_to_xml($1, true, NULL, '')", "CALL p()",
        "SELECT * FROM f('a') AS t(x int, y text)", "SELECT * FROM f('a') t(x int) ORDER BY 1"})
    EXPECT_TRUE(gives_constants_only(text)) << text;
  for (const char* text :
       {"SELECT f('SET ap' || 'p.x = 1')", "SELECT f(g('a'))", "SELECT f(E'a')", "SELECT f(U&'a')",
        "SELECT f('SET app'\n'.x = 1')", "SELECT f(v) FROM t", "SELECT f($$a$$)", "DO 'BEGIN END'",
        "SELECT f('a', v) FROM t", "SELECT f(q => 'a')", "SELECT f(true || 'a')",
        "SELECT f('a') || g", "SELECT f('a'), g('b')", "SELECT f('a') FROM g(v)",
        "SELECT * FROM f('a') AS t(x int) JOIN g(v)", "", "f(", "f('"}) {
    EXPECT_FALSE(gives_constants_only(text)) << text;
  }
}

TEST(CodeTraces, what_may_tell_of_statements) {
  for (const char* text : {"SELECT count(*) FROM pg_prepared_statements",
                           "SELECT * FROM pg_catalog.PG_Prepared_Statement()", "EXECUTE q",
                           "SELECT x FROM U&\"pg_prep\\0061red_statements\""}) {
    EXPECT_TRUE(traces_of(text).may_tell_statements()) << text;
  }
  for (const char* text :
       {"INSERT INTO t VALUES (1)", "SELECT u & 1, u&2", "SELECT pg_advisory_lock(1)"})
    EXPECT_FALSE(traces_of(text).may_tell_statements()) << text;
}

TEST(ReachedCode, words_that_tell_nothing) {
  ReachedCode reached;
  EXPECT_FALSE(reached.tells_no_statements("db", {"f"}, 1));
  reached.learn_silent("db", {"f", "g"});
  EXPECT_TRUE(reached.tells_no_statements("db", {"g"}, 1));
  EXPECT_FALSE(reached.tells_no_statements("db", {"g", "h"}, 1));
  EXPECT_FALSE(reached.tells_no_statements("other", {"g"}, 1));
  EXPECT_FALSE(reached.tells_no_statements("db", {"g"}, 2)) << "the catalogue has changed";
}

TEST(CodeTraces, dotted_names) {
  Names names;
  add_dotted_names("{\"key\": App.Tenant, 'a.b.c'} 1 x", names);
  EXPECT_EQ(names, (Names{"app.tenant", "a.b.c"}));
}

TEST(ReachedCode, rows) {
  const auto quiet = traces_of_reached(
      {{"pg_catalog", "off", "10s"}, {"", "SELECT 1"}, {"", std::nullopt}, {"end", ""}});
  ASSERT_TRUE(quiet);
  EXPECT_TRUE(quiet->quiet);
  const auto native = traces_of_reached({{"c", "some_symbol"}, {"end", ""}});
  ASSERT_TRUE(native);
  EXPECT_TRUE(native->unseen && !native->quiet);
  // Whatever a function is given: nobody knows it.
  const auto bound = traces_of_reached({{"", "SELECT set_config($1, $2, false)"}, {"end", ""}});
  ASSERT_TRUE(bound);
  EXPECT_TRUE(bound->unclear_names && !bound->bound_names);
  EXPECT_FALSE(traces_of_reached({{"one"}, {"end", ""}}));
  EXPECT_FALSE(traces_of_reached({{std::nullopt, "x"}, {"end", ""}}));
  EXPECT_FALSE(traces_of_reached({{"", "SELECT 1"}})) << "it was cut off";
  EXPECT_FALSE(traces_of_reached({}));
}

TEST(ReachedCode, is_forgotten_with_the_catalogue) {
  ReachedCode known;
  EXPECT_EQ(known.find("db", "f g", 1), nullptr);
  known.learn("db", "f g", traces_of("SET app.x = 1"));
  ASSERT_NE(known.find("db", "f g", 1), nullptr);
  EXPECT_EQ(known.find("db", "f g", 1)->parameters, Names{"app.x"});
  EXPECT_EQ(known.find("other", "f g", 1), nullptr);
  EXPECT_EQ(known.find("db", "f", 1), nullptr);
  EXPECT_EQ(known.find("db", "f g", 2), nullptr);
  EXPECT_EQ(known.size(), 0U);
  for (int i = 0; i < 5000; ++i) known.learn("db", std::to_string(i), {});
  EXPECT_LE(known.size(), 1000U);
}

} // namespace
} // namespace weir::child
