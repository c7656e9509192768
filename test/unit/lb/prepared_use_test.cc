#include "analysis/prepared_use.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "lb/policy.h"
#include "parser/classify.h"
#include "test/unit/lb/support.h"

namespace weir::lb {
namespace {

PreparedUse use_of(const std::string& sql) {
  FakeCatalog catalog;
  catalog.table("public", "plain");
  catalog.add(shmem::FactKind::Relation, "triggered",
              {"public", true, false, false, false, false, {}, true, true, true});
  catalog.add(shmem::FactKind::Relation, "unlogged",
              {"public", false, true, false, false, false, {}, true, true, true});
  catalog.view("public", "a_view");
  for (const char* name : {"pg_stat_activity", "pg_prepared_statements"})
    catalog.add(shmem::FactKind::Relation, name, {"pg_catalog", false, false, true});
  catalog.user_function("public", "mine");
  catalog.add(shmem::FactKind::Function, "plain_one", {"public", true, false, false});
  for (const char* name :
       {"nextval", "lower", "pg_notify", "query_to_xml", "pg_prepared_statement", "count"})
    catalog.builtin_function(name);
  catalog.add_nothing(shmem::FactKind::Function, "");
  const Policy policy;
  const std::vector<std::string> path{"public"};
  const parser::StatementFacts facts = parser::classify(sql);
  return prepared_use(facts, resolve(facts, {"db", path, true, false}, policy, catalog));
}

TEST(PreparedUse, by_statement) {
  for (const char* sql :
       {"SELECT 1", "SELECT lower(x) FROM plain", "SELECT x FROM unlogged",
        "INSERT INTO plain VALUES (1)", "INSERT INTO unlogged VALUES (1)",
        "SELECT x FROM triggered", "SELECT plain_one()", "SELECT nextval('s'), pg_notify('a', 'b')",
        "SELECT count(*) FROM pg_stat_activity", "BEGIN", "SET work_mem = '3MB'",
        "COPY plain FROM STDIN", "PREPARE p AS SELECT 1"}) {
    EXPECT_EQ(use_of(sql), PreparedUse::None) << sql;
  }
  for (const char* sql :
       {"SELECT mine()", "SELECT not_looked_up()", "SELECT * FROM not_looked_up",
        "SELECT x FROM a_view", "INSERT INTO triggered VALUES (1)",
        "SELECT query_to_xml($1, true, true, '')", "DO $$BEGIN EXECUTE q; END$$", "CALL mine()",
        "EXECUTE p", "not a statement", "REFRESH MATERIALIZED VIEW m",
        "CREATE TABLE t AS SELECT * FROM a_view", "SELECT 1; DO $$BEGIN PERFORM mine(); END$$",
        "EXPLAIN ANALYZE SELECT mine()", "CREATE INDEX ON plain (mine(x))"}) {
    EXPECT_EQ(use_of(sql), PreparedUse::Code) << sql;
  }
  for (const char* sql :
       {"SELECT * FROM pg_prepared_statements", "SELECT * FROM pg_catalog.pg_prepared_statements",
        "SELECT * FROM pg_prepared_statement()",
        "SELECT 1; SELECT (SELECT count(*) FROM pg_prepared_statements)",
        "COPY (SELECT * FROM pg_prepared_statements) TO STDOUT"}) {
    EXPECT_EQ(use_of(sql), PreparedUse::Shown) << sql;
  }
}

} // namespace
} // namespace weir::lb
