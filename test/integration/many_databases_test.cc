// With more databases than service connections, one quick lookup loads a database's plain tables.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/pgweir.h"
#include "test/support/replay.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

constexpr const char* kObjects = R"(
SET client_min_messages = error;
DROP SCHEMA IF EXISTS many, many_too CASCADE;
CREATE SCHEMA many;
CREATE SCHEMA many_too;
SET search_path = many;
CREATE SEQUENCE drawn;
CREATE TABLE first (n int);
CREATE TABLE second (n serial PRIMARY KEY);
CREATE TABLE "thi'rd é" (n int);
CREATE TABLE many_too."thi'rd é" (n int);
CREATE TABLE totals (n int);
CREATE FUNCTION add_total() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO many.totals VALUES (1); RETURN NULL; END';
CREATE TRIGGER fire AFTER INSERT ON second EXECUTE FUNCTION add_total();
CREATE UNLOGGED TABLE unlogged (n int);
CREATE TABLE twin (n int);
CREATE VIEW many_too.twin AS SELECT nextval('drawn') AS n;
CREATE TABLE guarded AS SELECT 1 AS n;
CREATE POLICY draws ON guarded USING (nextval('drawn') > 0);
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE parent (n int);
CREATE UNLOGGED TABLE child () INHERITS (parent);
CREATE TABLE with_field AS SELECT 1 AS n;
CREATE FUNCTION draw(with_field) RETURNS bigint LANGUAGE sql AS $$SELECT nextval('many.drawn')$$;
CREATE FUNCTION length(int) RETURNS bigint LANGUAGE sql AS $$SELECT nextval('many.drawn')$$;
CREATE TABLE later AS SELECT 1 AS n)";

class ManyDatabasesTest : public testing::Test {
protected:
  void SetUp() override {
    direct_.must(kObjects);
    super_.must("ALTER SYSTEM SET log_statement = 'all'");
    super_.must("SELECT pg_reload_conf()");
    expect_soon("logging", [&] { return super_.value("SHOW log_statement") == "all"; });
    cluster_.wait_replayed();
    // These two take the service connections.
    for (const char* database : {"postgres", "template1"}) {
      Connection other(weir_.conninfo("app", database));
      ASSERT_TRUE(weir_.reaches_standby(other, "SELECT abs(1)"));
    }
    ASSERT_TRUE(weir_.reaches_standby(client_, "SELECT count(*) FROM many.first WHERE n = 1"));
  }
  void TearDown() override {
    super_.exec("ALTER SYSTEM RESET log_statement");
    super_.exec("SELECT pg_reload_conf()");
    direct_.exec("DROP SCHEMA many, many_too CASCADE");
  }

  bool ran_full_lookup_of(const std::string& name) {
    const std::string log = cluster_.log(0).substr(log_start_);
    return log.find("ARRAY[E'" + name + "'") != std::string::npos;
  }

  Cluster& cluster_ = Cluster::shared();
  const std::size_t log_start_ = cluster_.log(0).size();
  Connection direct_{cluster_.conninfo(0)};
  Connection super_{cluster_.conninfo(0, "postgres")};
  Pgweir weir_{cluster_,
               {{"max_service_connections", "2"},
                {"num_init_children", "1"},
                {"catalog_check_period", "1"},
                {"causal_reads", "global"},
                {"pool_mode", "transaction"}}};
  Connection client_{weir_.conninfo()};
};

TEST_F(ManyDatabasesTest, ThePlainTablesNeedNoLookupOfTheirOwn) {
  for (const char* table : {"many.second", R"(many."thi'rd é")", R"(many_too."thi'rd é")"})
    EXPECT_GT(weir_.node_of(client_, std::string("SELECT count(*) FROM ") + table), 0) << table;
  EXPECT_FALSE(ran_full_lookup_of("first"));
  client_.must("INSERT INTO many.first VALUES (1)");
  expect_soon("a write needs the full lookup", [&] { return ran_full_lookup_of("first"); });
}

TEST_F(ManyDatabasesTest, OtherObjectsStayOnThePrimary) {
  client_.must("SET search_path = many");
  for (const char* read : {"TABLE unlogged", "TABLE many_too.twin", "TABLE guarded", "TABLE parent",
                           "SELECT t.draw FROM with_field t", "SELECT length(1)"}) {
    ASSERT_TRUE(weir_.reaches_standby(client_, "TABLE first"));
    // A standby would log the read, even if it were repeated on the primary.
    const std::string mark = "/* " + std::to_string(std::hash<std::string>()(read)) + " */";
    for (int i = 0; i < 3; ++i) client_.must(std::string(read) + mark);
    EXPECT_EQ(weir_.nodes_of(mark), std::vector<int>(3, 0)) << read;
  }
}

TEST_F(ManyDatabasesTest, AWriteOfALoadedTableIncludesItsTriggers) {
  const std::string count = "SELECT count(*) FROM many.totals";
  Connection writer(weir_.conninfo());
  ASSERT_GT(weir_.node_of(client_, count), 0);
  writer.must("SET synchronous_commit = local");
  const PausedReplay paused(cluster_);
  for (const char* expected : {"1", "2", "3"}) {
    writer.must("INSERT INTO many.second DEFAULT VALUES");
    EXPECT_EQ(client_.value(count), expected);
  }
}

TEST_F(ManyDatabasesTest, OutsideDdlOnALoadedTableIsNoticed) {
  ASSERT_GT(weir_.node_of(client_, "TABLE many.later"), 0);
  direct_.must("CREATE FUNCTION many.grow(many.later) RETURNS bigint LANGUAGE sql AS "
               "$$SELECT nextval('many.drawn')$$");
  cluster_.wait_replayed();
  expect_soon("the table is looked up again", [&] {
    client_.must("TABLE many.later");
    return ran_full_lookup_of("later");
  });
  EXPECT_TRUE(weir_.reaches_standby(client_, "TABLE many.later"));
}

} // namespace
} // namespace weir::test
