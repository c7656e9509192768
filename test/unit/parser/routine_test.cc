#include "parser/routines/routine.h"

#include <gtest/gtest.h>

#include "parser/classify.h"
#include "parser/guess.h"
#include "parser/settings/bound_set_cache.h"
#include "parser/settings/bound_sets.h"

namespace weir::parser {
namespace {

// The effects as letters, then the parameters. Unknown SQL is "?".
std::string shown(const CodeEffects& code) {
  if (code.has(Effect::UnknownParameters) && code.has(Effect::OutlivesReset)) return "?";
  std::string text;
  for (const auto& [effect, letter] : {std::pair{Effect::NeedsPrimary, 'P'},
                                       {Effect::ChangesSession, 'S'},
                                       {Effect::UnknownParameters, 'U'},
                                       {Effect::OutlivesReset, 'O'},
                                       {Effect::RunsDdl, 'D'},
                                       {Effect::AnyRelation, 'A'}}) {
    if (code.has(effect)) text += letter;
  }
  if (code.has(Effect::ChangesTransaction) && !code.has(Effect::ChangesSession)) text += 'T';
  for (const std::string& name : code.parameters()) text += " " + name;
  return text;
}

std::string names(const std::vector<Name>& list) {
  std::string text;
  for (const Name& name : list) text += (text.empty() ? "" : " ") + name.name;
  return text;
}

Statement trigger(const std::string& declarations, const std::string& statements) {
  const std::vector<std::string> arguments = {"v", ""};
  return analyze_plpgsql(
      {"DECLARE " + declarations + " BEGIN " + statements + "; END", arguments, true});
}

using Cases = std::vector<std::pair<std::string, std::string>>;

TEST(Routine, Statements) {
  for (const auto& [text, effects] : Cases{
           {"NEW.x := 1; RAISE NOTICE 'SET a.b, EXECUTE'; -- UPDATE\n RETURN NEW", ""},
           {"UPDATE t SET x = 1, y.z = 2", "P"},
           {"PERFORM 1 FROM t FOR UPDATE", "P"},
           {"SET work_mem = '3MB'", "PS"},
           {"SET LOCAL app.x = 1; PERFORM set_config(v, v, true)", "PT"},
           {"SET App.Tenant TO 'seven'", "PS app.tenant"},
           {"PERFORM set_config('app.tenant', v, false)", "PS app.tenant"},
           {"PERFORM set_config('a.b', set_config('c.d', 'x', false), true)", "PS c.d"},
           {"PERFORM set_config(v, 'x', false)", "PSU"},
           {"SET LOCAL seed = 0.5", "PSO"},
           {"PERFORM set_config('seed', '0.5', true)", "PSO"},
           {"LOAD 'auto_explain'", "PSO"},
           {"LISTEN a", "PS"},
           {"CREATE TEMP TABLE t (x int)", "PS"},
           {"DROP TABLE t", "PSD"},
           {"TRUNCATE t CASCADE", "PSDA"},
           {"DO 'BEGIN SET a.b = 1; END'", "PS a.b"},
           {"DO LANGUAGE plperl 'x'", "?"},
           {"PERFORM query_to_xml('SELECT set_config(''a.b'', v, false)', true, true, '')",
            "PS a.b"},
           {"PERFORM query_to_xml(v, true, true, '')", "?"},
       }) {
    const Statement code = trigger("", text);
    EXPECT_FALSE(code.guessed) << text;
    EXPECT_EQ(shown(code.code), effects) << text;
  }
}

TEST(Routine, DynamicSql) {
  for (const auto& [text, effects] : Cases{
           {"'SELECT x ' || 'FROM t WHERE y = ' || quote_literal(v)", ""},
           {"'S' || 'ET app.ten' || 'ant = 1'", "PS app.tenant"},
           {"format('SET app.tenant = %L', v)", "PS app.tenant"},
           {"format('SET LOCAL app.%I = %L', v, v)", "PT"},
           {"'SET ROLE ' || quote_ident(v)", "PS"},
           {"format('INSERT INTO %I.%I SELECT $1.*', v, v) USING NEW", "PA"},
           {"'INSERT INTO ' || TG_TABLE_NAME || '_history VALUES ($1.*)' USING OLD", "PA"},
           {"format('SELECT max(%I) FROM %1$I', v)", "PA"},
           {"format('UPDATE t SET %I = $1', v) USING v", "P"},
           {"v", "?"},
           {"NEW.v", "?"},
           {"'SELECT * FROM t WHERE x = ' || v", "?"},
           {"format('SELECT %s', v)", "?"},
           {"format('SELECT count(*) FROM %s', TG_RELID::regclass)", "PA"},
           {"format('SET %2$s = %1$L', v, 'a.b')", "PS a.b"},
           {"format('SELECT %L, %s', '1', v)", "?"},
           {"format('SELECT %s')", "?"},
           {"format('SET %I = 1', v)", "?"},
           {"format('SET LOCAL %I = 1', v)", "?"},
           {"format('SELECT set_config(%L, ''x'', false)', v)", "?"},
           {"format('SELECT %I(1)', v)", "?"},
           {"format('SELECT 1::%I', v)", "?"},
           {"format('DO %L', v)", "?"},
           {"'SELECT ''' || quote_literal(v) || ''''", "?"},
           {"format('SELECT 1 /* %I */', v)", "?"},
           {"replace('SELECT', 'SELECT', v)", "?"},
       })
    EXPECT_EQ(shown(trigger("", "EXECUTE " + text).code), effects) << text;
}

TEST(Routine, TextsInVariables) {
  for (const auto& [text, effects] : Cases{
           {"IF v = '' THEN q := q || ' LIMIT 1'; END IF; EXECUTE q", ""},
           {"LOOP EXECUTE q; q = 'SET a.b = 1'; END LOOP", "PS a.b"},
           {"q := v; EXECUTE q", "?"},
           {"SELECT x INTO q FROM t; EXECUTE q", "?"},
           {"FOR q IN SELECT x FROM t LOOP EXECUTE q; END LOOP", "?"},
           {"FOREACH q IN ARRAY v LOOP EXECUTE q; END LOOP", "?"},
           {"CALL p(q); EXECUTE q", "?"},
       })
    EXPECT_EQ(shown(trigger("q text := 'SELECT 1';", text).code), effects) << text;
}

TEST(Routine, FindsNamesEverywhere) {
  const Statement code = trigger(
      "a int[] := f1(); r r1%ROWTYPE; c r2.x%TYPE; d dom; z ALIAS FOR $2;",
      "a[f2()] := f3(); IF f4() THEN RAISE '%', f5() USING HINT = f6(); END IF;"
      "FOR r IN SELECT * FROM t1 LOOP INSERT INTO t2 VALUES (1); END LOOP; EXECUTE 'TABLE t3' USING f7()");
  EXPECT_FALSE(code.guessed);
  EXPECT_EQ(names(code.functions), "f1 f2 f3 f4 f5 f6 f7");
  EXPECT_EQ(names(code.relations), "t1 t3");
  EXPECT_EQ(names(code.written_relations), "t2");
  EXPECT_EQ(names(code.types), "int4 r1 r2 dom");
}

// Whether the parser accepts these depends on its version.
TEST(Routine, RejectedBodiesAreGuessed) {
  EXPECT_EQ(shown(trigger("r t%ROWTYPE;", "r.x := 1; UPDATE t SET x = r.x").code), "P");
  EXPECT_EQ(shown(trigger("c refcursor;", "OPEN c FOR SELECT 1").code), "PT");
  EXPECT_EQ(shown(trigger("r t%ROWTYPE;", "r.x := 1; SET a.b = 1").code), "PS a.b");
  EXPECT_EQ(shown(trigger("r t%ROWTYPE;", "r.x := 1; EXECUTE v").code), "?");
}

TEST(Guess, AWordAfterThenIsACommandOnlyInPlpgsql) {
  for (const char* text : {"MERGE INTO t USING u ON true WHEN MATCHED THEN DO NOTHING RETURNING id",
                           "SELECT CASE WHEN i > 0 THEN load ELSE comment END FROM (TABLE t)"})
    EXPECT_FALSE(guess_code(text).opaque_effects) << text;
  for (const char* text : {"BEGIN IF 0x1F THEN LOAD 'x'; END IF; END", "SELECT 0x1F; LOAD 'x'"})
    EXPECT_TRUE(guess_code(text).code.has(Effect::OutlivesReset)) << text;
}

TEST(Guess, ALockingClauseIsNoWrite) {
  for (const char* text : {"SELECT 1 FROM t FOR UPDATE", "SELECT 1 FROM t FOR NO KEY UPDATE"}) {
    EXPECT_TRUE(guess_code(text).code.has(Effect::NeedsPrimary)) << text;
    EXPECT_FALSE(guess_code(text).code.has(Effect::WritesAnywhere)) << text;
  }
  EXPECT_TRUE(guess_code("BEGIN OPEN c FOR UPDATE t SET a = 1 RETURNING a; END")
                  .code.has(Effect::WritesAnywhere));
}

TEST(Guess, AnExecutedConstantIsGuessedToo) {
  const auto executed = [](const std::string& rest) {
    return guess_code("BEGIN EXECUTE " + rest + "; END");
  };
  EXPECT_EQ(shown(executed("'SELECT f(''x'')' INTO n").code), "");
  EXPECT_EQ(names(executed("'SELECT f(''x'')' INTO n").functions), "f");
  EXPECT_EQ(shown(executed("'SET a.b = 1'").code), "PS a.b");
  for (const char* rest : {"'SELECT ' || v", "'SELECT 1'\n'; LOAD x'", "'EXECUTE p'", "E'\\x53'"})
    EXPECT_EQ(shown(executed(rest).code), "?") << rest;
}

TEST(Guess, ADoBlockIsGuessedToo) {
  EXPECT_EQ(shown(guess_code("DO $a$ BEGIN NULL; END $a$; REPACK t").code), "P");
  EXPECT_EQ(shown(guess_code("REPACK t; DO $$ BEGIN SET a.b = 1; END $$").code), "PS a.b");
  for (const char* text : {"DO $$ x $$ LANGUAGE plperl", "DO LANGUAGE plperl $$ x $$",
                           "DO $$ BEGIN EXECUTE 'SELECT 1'; END $$"})
    EXPECT_EQ(shown(guess_code(text).code), "?") << text;
}

TEST(Guess, NewerSyntaxHasNoEffectOfItsOwn) {
  const Statement read =
      guess_code("SELECT f(a), 1_000 FROM (SELECT 1 FROM s.t, u JOIN v ON x IN (1))");
  EXPECT_FALSE(read.opaque_effects || read.code.has(Effect::WritesAnywhere));
  EXPECT_EQ(names(read.functions), "f");
  EXPECT_EQ(names(read.relations), "t u v");
  const Statement merge =
      guess_code("MERGE INTO t USING u ON true WHEN MATCHED THEN UPDATE SET x = 1 RETURNING *");
  EXPECT_FALSE(merge.opaque_effects);
  EXPECT_EQ(names(merge.written_relations), "t u");
  for (const char* text :
       {"SELECT 0x1F INTO TEMP t", "SELECT 0x1F; SET a.b = 1",
        "CREATE TABLE t (x int STORAGE PLAIN)", "SELECT set_config('a.b', 'x', false), 0x1F",
        "SELECT 0x1F FROM pg_temp.t"})
    EXPECT_TRUE(guess_code(text).opaque_effects) << text;
  EXPECT_EQ(shown(guess_unsafe_text("SELECT 'a\\'', set_config(v, v, false)").code), "PSU");
}

TEST(BoundSets, ValuesMakeItAsPlainAsSet) {
  const Statement select = classify("SELECT set_config($1, $2::text, $3)").statements.at(0);
  EXPECT_TRUE(select.opaque_effects);
  const auto bound = bind_set_config(select, std::vector<BoundValue>{"App.T", "it's", "f"});
  ASSERT_TRUE(bound);
  EXPECT_FALSE(bound->opaque_effects);
  EXPECT_EQ(bound->sets.at(0).parameter, "app.t");
  EXPECT_EQ(bound->sets.at(0).replay, "SELECT pg_catalog.set_config('App.T', 'it''s', false)");
  for (const std::vector<BoundValue>& values : std::vector<std::vector<BoundValue>>{
           {"a.b", "x"}, {std::nullopt, "x", "t"}, {"seed", "1", "f"}, {"a.b", "x", "maybe"}})
    EXPECT_FALSE(bind_set_config(select, values));
}

std::shared_ptr<const Entry> bound_request(BoundSetCache& cache,
                                           const std::shared_ptr<const Entry>& select,
                                           const std::vector<BoundValue>& values) {
  auto entry = cache.get(select, values);
  EXPECT_EQ(entry->facts.statements.at(0), bind_set_config(select->facts.statements.at(0), values));
  return entry->pattern;
}

TEST(BoundSetCache, OnlyValuesOfCustomParametersShareAPattern) {
  FactsCache facts;
  BoundSetCache cache;
  const auto select = facts.get("SELECT set_config($1, $2, $3), set_config('role', $4, true)");
  const auto first = bound_request(cache, select, {"app.token", "secret", "t", "web"});
  ASSERT_NE(first, nullptr);
  EXPECT_EQ(first->facts.statements.at(0).sets.at(0).literal, "");
  EXPECT_EQ(bound_request(cache, select, {"app.token", "other", "t", "web"}), first);
  for (const auto& values :
       std::vector<std::vector<BoundValue>>{{"app.user", "secret", "t", "web"},
                                            {"app.token", "secret", "f", "web"},
                                            {"app.token", "secret", "t", "admin"},
                                            {"app.token", std::nullopt, "f", "web"},
                                            {"app.token", "pg_temp", "t", "web"}})
    EXPECT_NE(bound_request(cache, select, values), first);
  EXPECT_NE(bound_request(cache, select, {"pgweir.causal_reads", "off", "t", "web"}),
            bound_request(cache, select, {"pgweir.causal_reads", "global", "t", "web"}));
  EXPECT_EQ(cache.get(select, std::vector<BoundValue>{"app.token"}), nullptr);
}

TEST(DdlFacts, IndexesThatMayTouchOnlyTemporaryRelations) {
  EXPECT_EQ(classify("CREATE INDEX ON a (x)").statements.at(0).temp_use, TempUse::Indexes);
  EXPECT_EQ(classify("CREATE INDEX ON s.a (x)").statements.at(0).temp_use, TempUse::None);
}

TEST(DdlFacts, DropsThatMayTouchOnlyTemporaryRelations) {
  for (const char* text : {"DROP TABLE a", "DROP TABLE IF EXISTS a, b", "DROP VIEW a"})
    EXPECT_EQ(classify(text).statements.at(0).temp_use, TempUse::Drops) << text;
  for (const char* text :
       {"DROP TABLE s.a", "DROP TABLE a, s.b", "DROP TABLE a CASCADE", "DROP SCHEMA a"})
    EXPECT_EQ(classify(text).statements.at(0).temp_use, TempUse::None) << text;
}

TEST(DdlFacts, ChangedObjectsAndUnusedDatabases) {
  for (const auto& [text, expected] : Cases{
           {"CREATE TABLE a (x int REFERENCES b)", "b a"},
           {"DROP TABLE s.a, b CASCADE", "s a b"},
           {"ALTER TABLE a RENAME TO b", "a b"},
           {"CREATE FUNCTION f(t) RETURNS int LANGUAGE sql AS ''", "f t int4"},
           {"GRANT ALL ON a TO u", ""},
           {"DROP SCHEMA s", "s"},
           {"DROP SCHEMA s CASCADE", "*"},
           {"CREATE SCHEMA s CREATE TABLE t ()", "*"},
           {"CREATE EXTENSION e", "*"},
           {"DROP DATABASE d", "d"},
           {"ALTER DATABASE d RENAME TO e", "* d"},
           {"ALTER DATABASE d SET TABLESPACE t", "d"},
           {"CREATE DATABASE e TEMPLATE \"D\"", "D"},
           {"CREATE DATABASE e", "template1"},
       }) {
    const Statement ddl = classify(text).statements.at(0);
    std::vector<Name> objects;
    for (const std::string& name : ddl.changed_objects.value_or(std::vector<std::string>{"*"}))
      objects.push_back({{}, name});
    if (ddl.needs_unused_database) objects.push_back({{}, ddl.identifier});
    EXPECT_EQ(names(objects), expected) << text;
  }
}

TEST(Routine, NamesOfParameters) {
  const auto verdict = [](const CodeEffects& code) -> std::string {
    if (code.has(Effect::SetsUnknownName)) return "unknown";
    if (code.has(Effect::SetsPassedName)) return "passed";
    return code.parameters().empty() ? "" : code.parameters().front();
  };
  for (const auto& [text, name] : Cases{
           {"k := 'a.b'; PERFORM set_config(k, v, false)", "a.b"},
           {"EXECUTE 'SET a.b = ' || v", "a.b"},
           {"EXECUTE format('SELECT set_config(%L, %L, false)', 'a.b', v)", "a.b"},
           {"SELECT 'SET a.b TO ' || x INTO k FROM t; EXECUTE k", "a.b"},
           {"PERFORM set_config(v, 'x', false)", "passed"},
           {"EXECUTE 'SET ' || v || ' = 1'", "passed"},
           {"v := v || 'x'; PERFORM set_config(v, 'x', false)", "unknown"},
           {"SELECT x INTO v FROM t; PERFORM set_config(v, 'x', false)", "unknown"},
           {"EXECUTE 'SET a.b' || v || ' = 1'", "unknown"},
           {"EXECUTE 'SELECT set_config($1, $1, false)' USING k", "unknown"},
           {"SELECT 'SET a.' || x INTO k FROM t; EXECUTE k", "unknown"},
           {"v := v || 'x'; PERFORM set_config($1, 'x', false)", "unknown"},
           {"PERFORM set_config($2, 'x', false)", "unknown"},
           {"n := 'a.b'; LOOP k := n; PERFORM set_config(k, v, false); n := 'a.c'; END LOOP",
            "unknown"},
           {"LOOP k := 'a.b'; PERFORM set_config(k, v, false); END LOOP", "a.b"},
           {"EXECUTE 'SET LOCAL a.' || v", ""},
           {"EXECUTE 'UPDATE t SET ' || v", ""},
           {"EXECUTE 'ALTER TABLE t SET ' || v", ""},
           {"EXECUTE 'SET ROLE ' || v", ""},
       })
    EXPECT_EQ(verdict(trigger("k text; n text;", text).code), name) << text;
}

} // namespace
} // namespace weir::parser
