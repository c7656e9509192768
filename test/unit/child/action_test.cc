#include "child/routing/action.h"

#include <gtest/gtest.h>

#include "child/routing/resolver.h"
#include "parser/classify.h"

namespace weir::child {
namespace {

// As if the catalog knew every name, and none of them ran code.
Resolution resolution_of(const char* sql) {
  Resolution text;
  text.facts = std::make_shared<parser::Entry>(parser::Entry{parser::classify(sql)});
  text.effects = lb::effects(text.facts->facts, text.resolved);
  text.prepared = lb::PreparedUse::None;
  return text;
}

TEST(Action, OfEachKindOfStatement) {
  using enum Action;
  const std::pair<const char*, Action> rows[] = {
      {"INSERT INTO t VALUES (1)", Write},
      {"UPDATE t SET a = 1", Write},
      {"DELETE FROM t", Write},
      {"SELECT a FROM t FOR UPDATE", Write},
      {"SET LOCAL app.tenant = 1", Control},
      {"SELECT set_config('app.tenant', '1', true)", Control},
      {"SAVEPOINT a", Control},
      {"RELEASE a", Control},
      {"COMMIT", Control},
      {"ROLLBACK", Control},
      {"SET app.tenant = 1", General},
      {"SET LOCAL work_mem TO DEFAULT", General},
      {"SET LOCAL pgweir.route = 'primary'", General},
      {"SELECT set_config('app.tenant', $1, true)", General},
      {"SELECT pg_cancel_backend(1)", General},
      {"ROLLBACK TO a", General},
      {"COMMIT AND CHAIN", General},
      {"PREPARE TRANSACTION 'a'", General},
      {"BEGIN", General},
      {"CREATE TEMP TABLE t (a int)", General},
      {"SELECT 1 INTO t", General},
      {"COPY t FROM STDIN", General},
      {"DECLARE c CURSOR FOR SELECT 1", General},
      {"LISTEN a", General},
      {"CALL p()", General},
      {"DELETE FROM t; COMMIT", General},
      {"", General},
  };
  for (const auto& [sql, action] : rows) EXPECT_EQ(action_of(resolution_of(sql)), action) << sql;
}

TEST(Action, DependsOnTheCatalog) {
  Resolution text = resolution_of("SELECT a FROM t");
  text.plain.emplace();
  EXPECT_EQ(action_of(text), Action::Read);
  text.resolved.missing.emplace_back();
  EXPECT_EQ(action_of(text), Action::General);

  text = resolution_of("DELETE FROM t");
  text.effects.opaque_state = true; // a trigger
  EXPECT_EQ(action_of(text), Action::General);
}

} // namespace
} // namespace weir::child
