// DDL that runs directly on the primary, so that pgweir has to detect it.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/pgweir.h"
#include "test/support/replay.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

// Each read returns false, except on a standby after its DDL.
struct Change {
  std::string read;
  std::string ddl;
};

constexpr const char* kObjects = R"(
SET client_min_messages = error;
DROP SCHEMA IF EXISTS outside CASCADE;
CREATE SCHEMA outside;
SET search_path = outside;
CREATE FUNCTION replaced() RETURNS bool LANGUAGE sql STABLE AS 'SELECT false';
CREATE FUNCTION callee() RETURNS bool LANGUAGE sql STABLE AS 'SELECT false';
CREATE VIEW calls AS SELECT callee();
CREATE FUNCTION overloaded(numeric) RETURNS bool LANGUAGE sql AS 'SELECT false';
CREATE VIEW "re""dé\fined" AS SELECT false AS b;
CREATE TABLE swapped AS SELECT false AS b;
CREATE TABLE guarded AS SELECT false AS b;
CREATE TABLE stable AS SELECT false AS b;
CREATE TABLE logged (n int);
CREATE TABLE orders (n int);
CREATE TABLE totals (n int);
CREATE FUNCTION add_total() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO outside.totals VALUES (1); RETURN NULL; END')";

std::vector<Change> changes() {
  const std::string body = " RETURNS bool LANGUAGE sql STABLE AS 'SELECT pg_is_in_recovery()'";
  return {
      {"SELECT outside.replaced()", "CREATE OR REPLACE FUNCTION replaced()" + body},
      {"TABLE outside.calls", "CREATE OR REPLACE FUNCTION callee()" + body},
      {"SELECT outside.overloaded(1)", "CREATE FUNCTION overloaded(int)" + body},
      {R"(TABLE outside."re""dé\fined")",
       R"(CREATE OR REPLACE VIEW "re""dé\fined" AS SELECT pg_is_in_recovery() AS b)"},
      {"TABLE outside.swapped",
       "ALTER TABLE swapped RENAME TO old; CREATE VIEW swapped AS SELECT pg_is_in_recovery() AS b"},
      {"SELECT count(*) = 0 FROM outside.guarded",
       "CREATE POLICY here ON guarded USING (NOT pg_is_in_recovery()); "
       "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"},
  };
}

class OutsideDdlTest : public testing::Test {
protected:
  OutsideDdlTest() {
    direct_.must(kObjects);
    cluster_.wait_replayed();
  }
  void TearDown() override {
    direct_.exec("RESET synchronous_commit; DROP SCHEMA outside CASCADE");
  }

  static Settings with(Settings more) {
    more.insert({{"catalog_check_period", "1"}, {"pool_mode", "transaction"}});
    return more;
  }
  void expect_changes_noticed(Pgweir& weir) {
    Connection client(weir.conninfo());
    for (const Change& one : changes()) ASSERT_TRUE(weir.reaches_standby(client, one.read));
    ASSERT_TRUE(weir.reaches_standby(client, "TABLE outside.stable"));
    for (const Change& one : changes()) direct_.must(one.ddl);
    cluster_.wait_replayed();
    for (const Change& one : changes())
      ASSERT_TRUE(expect_soon(one.ddl, [&] { return client.value(one.read) == "f"; }));
    EXPECT_TRUE(weir.reaches_standby(client, "TABLE outside.stable"));
  }

  Cluster& cluster_ = Cluster::shared();
  Connection direct_{cluster_.conninfo(0)};
};

TEST_F(OutsideDdlTest, ChangedReadsMoveToThePrimary) {
  Pgweir weir(cluster_, with({}));
  expect_changes_noticed(weir);
}

TEST_F(OutsideDdlTest, NeedsNoServiceLogin) {
  Pgweir weir(cluster_, with({{"sr_check_user", "'nobody'"}, {"pool_mode", "session"}}));
  expect_changes_noticed(weir);
}

TEST_F(OutsideDdlTest, ANewTriggerCountsForCausalReads) {
  Pgweir weir(cluster_, with({{"causal_reads", "global"}}));
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  const std::string count = "SELECT count(*) FROM outside.totals";
  writer.must("INSERT INTO outside.orders VALUES (1)");
  ASSERT_TRUE(weir.reaches_standby(writer, "TABLE outside.orders"));
  ASSERT_TRUE(weir.reaches_standby(reader, count));
  direct_.must("SET synchronous_commit = local");
  writer.must("SET synchronous_commit = local");
  const PausedReplay paused(cluster_);
  direct_.must("CREATE TRIGGER fire AFTER INSERT ON orders EXECUTE FUNCTION add_total()");
  expect_soon("the trigger's rows are visible", [&] {
    for (const char* sql : {"BEGIN", "INSERT INTO outside.orders VALUES (1)", "COMMIT"})
      writer.must(sql);
    return reader.value(count) == direct_.value(count);
  });
}

TEST_F(OutsideDdlTest, ShowRouteFollowsAChangeAndOtherFactsStay) {
  Pgweir weir(cluster_, with({}));
  Connection client(weir.conninfo());
  const auto target = [&](const std::string& table) {
    return client.value("SHOW ROUTE 'TABLE outside." + table + "'");
  };
  expect_soon("both are known",
              [&] { return target("logged") == "any" && target("stable") == "any"; });
  direct_.must("CREATE TEMP TABLE stable (n int); TRUNCATE outside.stable; ANALYZE outside.stable; "
               "ALTER TABLE logged SET UNLOGGED");
  expect_soon("the table is unlogged", [&] {
    const bool noticed = target("logged") == "primary";
    EXPECT_EQ(target("stable"), "any");
    return noticed;
  });
}

TEST_F(OutsideDdlTest, AFailedCheckIsLoggedAndDoesNotAffectTheClient) {
  Pgweir weir(cluster_, with({{"load_balance_mode", "off"}}));
  Connection client(weir.conninfo());
  expect_soon("the function is known", [&] {
    client.must("SELECT outside.replaced() FROM outside.stable");
    return client.exec("SHOW ROUTE 'TABLE outside.stable'").text().find(": safe on a standby") !=
           std::string::npos;
  });
  Connection admin(cluster_.conninfo(0, "postgres"));
  admin.must("BEGIN; LOCK pg_policy");
  expect_soon("the check fails", [&] {
    EXPECT_EQ(client.value("SELECT outside.replaced() FROM outside.stable"), "f");
    return weir.logged("cannot check for DDL");
  });
  admin.must("ROLLBACK");
  EXPECT_EQ(client.value("SELECT count(*) FROM pg_prepared_statements"), "0");
}

class StrictOutsideDdlTest : public OutsideDdlTest {
protected:
  // Only the check of strict reads is left.
  Pgweir weir_{cluster_, with({{"causal_reads", "strict"},
                               {"causal_reads_timeout", "10000"},
                               {"catalog_check_period", "0"}})};
};

TEST_F(StrictOutsideDdlTest, TheNextReadIsRight) {
  Connection client(weir_.conninfo());
  for (const Change& one : changes()) {
    ASSERT_TRUE(weir_.reaches_standby(client, one.read));
    direct_.must("INSERT INTO orders VALUES (1)");
    EXPECT_GT(weir_.node_of(client, one.read), 0) << one.read;
    ASSERT_TRUE(client.prepare("", one.read).ok());
    direct_.must(one.ddl);
    cluster_.wait_replayed();
    EXPECT_EQ(client.exec_prepared("", {}).value(), "f") << one.ddl;
  }
}

TEST_F(StrictOutsideDdlTest, ATransactionOnAStandbyMoves) {
  Connection client(weir_.conninfo());
  ASSERT_TRUE(weir_.reaches_standby(client, "TABLE outside.stable"));
  const std::string path = client.value("SHOW search_path");
  for (const Change& one : changes()) {
    ASSERT_TRUE(weir_.reaches_standby(client, one.read));
    client.must("BEGIN");
    for (int read = 0; read < 2; ++read) {
      direct_.must("INSERT INTO orders VALUES (1)");
      EXPECT_GT(weir_.node_of(client, "TABLE outside.stable"), 0);
    }
    EXPECT_EQ(client.value("SELECT current_setting('search_path')"), path);
    direct_.must(one.ddl);
    cluster_.wait_replayed();
    EXPECT_EQ(client.value(one.read), "f") << one.ddl;
    client.must("COMMIT");
  }
}

TEST_F(StrictOutsideDdlTest, WithoutThePrivilegeReadsRunOnThePrimary) {
  Connection client(weir_.conninfo());
  ASSERT_TRUE(weir_.reaches_standby(client, "SELECT outside.replaced()"));
  Connection admin(cluster_.conninfo(0, "postgres"));
  admin.must("REVOKE SELECT ON pg_proc FROM PUBLIC");
  for (int read = 0; read < 3; ++read) {
    cluster_.wait_replayed();
    EXPECT_EQ(weir_.node_of(client, "SELECT outside.replaced()"), 0);
  }
  admin.must("GRANT SELECT ON pg_proc TO PUBLIC");
  EXPECT_TRUE(weir_.logged("permission denied for table pg_proc"));
}

} // namespace
} // namespace weir::test
