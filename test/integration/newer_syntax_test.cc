// Statements in the syntax of PostgreSQL 16 and later. Where the server is too old, they fail.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

class NewerSyntaxTest : public testing::Test {
protected:
  NewerSyntaxTest() {
    direct_.must("CREATE TABLE t (i int PRIMARY KEY, load text); INSERT INTO t VALUES (1, '{}')");
    cluster_.wait_replayed();
  }
  std::string pins() const {
    const Answer answer = Connection(weir_.conninfo("postgres", "pgweir")).exec("SHOW PINS");
    const auto clients = static_cast<std::size_t>(std::ranges::find(answer.columns, "clients") -
                                                  answer.columns.begin());
    const auto is_pinned = [&](const Row& row) { return row.at(clients) != "0"; };
    return std::ranges::any_of(answer.rows, is_pinned) ? answer.text() : "";
  }

  Cluster cluster_;
  Connection direct_{cluster_.conninfo(0)};
  Pgweir weir_{cluster_, {{"pool_mode", "transaction"}, {"admin_users", "'postgres'"}}};
};

TEST_F(NewerSyntaxTest, reads_of_16_and_17_run_on_standbys) {
  SpawnOptions version;
  version.argv = {program_under_test("pgweir"), "--version"};
  const std::string said = run(version).out;
  const std::string label = "\nSQL grammar: PostgreSQL ";
  ASSERT_NE(said.find(label), std::string::npos) << said;
  if (std::stoi(said.substr(said.find(label) + label.size())) < 17) GTEST_SKIP() << said;
  Connection client(weir_.conninfo());
  ASSERT_TRUE(weir_.reaches_standby(client, "SELECT i FROM t"));
  for (const char* sql :
       {"SELECT * FROM (SELECT i FROM t)", "SELECT load IS JSON FROM t", "SELECT 1_000, 0x1F",
        "SELECT JSON_OBJECT('a': i), JSON_ARRAYAGG(i) FROM t GROUP BY i",
        "SELECT JSON_VALUE(load::jsonb, '$.a' RETURNING int) FROM t",
        "SELECT j.* FROM t, JSON_TABLE(load::jsonb, '$' COLUMNS (a int PATH '$.a')) j",
        "SELECT '2026-01-01'::timestamptz AT LOCAL FROM t"}) {
    // After an older standby's error, the primary is tried too.
    ASSERT_TRUE(expect_soon(sql, [&] {
      client.exec(sql);
      return std::ranges::any_of(weir_.statements(sql),
                                 [](const auto& ran) { return ran.node > 0; });
    }));
  }
}

TEST_F(NewerSyntaxTest, syntax_beyond_the_parser_does_not_pin) {
  const std::string write = "UPDATE t SET i = 1 RETURNING WITH (OLD AS o) o.i";
  direct_.must("SET check_function_bodies = off; CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql "
               "AS $$DECLARE n int; BEGIN EXECUTE 'SELECT 1' INTO n; " +
               write + " INTO n; RETURN n; END$$");
  for (
      const std::string& sql : std::vector<std::string>{
          write, "EXPLAIN " + write, "BEGIN; " + write + "; COMMIT", "SELECT f()",
          "DO $$BEGIN NULL; END$$; " + write, "PREPARE p AS " + write + "; EXECUTE p; DEALLOCATE p",
          "MERGE INTO t USING t u ON false WHEN NOT MATCHED THEN DO NOTHING RETURNING WITH (NEW AS n) n.i",
          "INSERT INTO t VALUES (1) ON CONFLICT (i) DO SELECT RETURNING *",
          "SELECT CASE WHEN i > 0 THEN load END, lag(i) IGNORE NULLS OVER () FROM t",
          "CREATE TABLE v (a int, b int GENERATED ALWAYS AS (a) VIRTUAL)", "ANALYZE ONLY t",
          "REPACK t", "WAIT FOR LSN '0/1' WITH (MODE 'primary_flush')"}) {
    SCOPED_TRACE(sql);
    Connection client(weir_.conninfo());
    const Answer answer = client.exec(sql);
    EXPECT_TRUE(answer.ok() || answer.sqlstate == "42601") << answer.text();
    EXPECT_TRUE(weir_.reaches_standby(client, "SELECT i FROM t"));
    expect_soon("no pin", [&] { return pins().empty(); });
  }
}

} // namespace
} // namespace weir::test
