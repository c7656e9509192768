// Causal reads and the query cache, where the text of a statement does not show its tables.
#include <gtest/gtest.h>

#include "test/support/cache_fixture.h"
#include "test/support/node_fixture.h"
#include "test/support/raw_client.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

class UnseenWritesTest : public NodeFixture {};

TEST_F(UnseenWritesTest, a_function_that_the_parser_rejects_may_read_any_table) {
  Connection(cluster_.conninfo(0))
      .must(
          "CREATE TABLE rate AS SELECT 1 AS r; CREATE FUNCTION price() RETURNS int STABLE LANGUAGE plpgsql AS "
          "$$DECLARE x rate; BEGIN x.r := (SELECT r FROM (SELECT 1 ORDER BY 1) s, rate); RETURN x.r; END$$");
  start({{"causal_reads", "global"}});
  Connection reader(weir_->conninfo());
  Connection writer(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(writer, "TABLE rate"));
  ASSERT_TRUE(weir_->reaches_standby(reader, "SELECT price()"));
  const PausedReplay paused(cluster_);
  writer.must("UPDATE rate SET r = 2");
  EXPECT_EQ(reader.value("SELECT price()"), "2");
}

TEST_F(UnseenWritesTest, strict_reads_see_asynchronous_commits) {
  sql(0, "ALTER ROLE postgres SET synchronous_commit = off");
  start({{"causal_reads", "strict"}});
  expect_reads_on(1);
  Connection reader(weir_->conninfo());
  Connection outside(cluster_.conninfo(0, "postgres"));
  for (int i = 1; i <= 30; ++i) {
    outside.must("INSERT INTO written (v) VALUES ('counted')");
    ASSERT_EQ(reader.value(kCount), std::to_string(i));
  }
  expect_reads_on(1);
}

TEST_F(UnseenWritesTest, an_unnamed_portal_survives_the_write_of_another_client) {
  for (const char* mode : {"global", "strict"}) {
    start({{"causal_reads", mode}, {"pool_mode", "transaction"}});
    RawClient client(weir_->port());
    client.login();
    const std::string read = "SELECT id FROM plain ORDER BY id";
    expect_soon("a portal on a standby", [&] {
      client.ask(msg::query("ROLLBACK"));
      client.ask(msg::query("BEGIN"));
      client.ask(msg::parse("", read) + msg::bind("", "") + msg::execute("", 1) + msg::sync());
      return weir_->nodes_of(read).back() > 0;
    });
    const PausedReplay paused(cluster_);
    Connection(weir_->conninfo()).must("UPDATE plain SET v = v");
    EXPECT_EQ(outline(client.ask(msg::execute("", 1) + msg::sync())), "D:2 s Z:T") << mode;
  }
}

class UnseenCacheWritesTest : public CacheFixture {};

TEST_F(UnseenCacheWritesTest, a_write_through_a_temporary_view) {
  start();
  Connection reader = connect();
  Connection writer = connect();
  writer.must("CREATE TEMP VIEW z AS TABLE t");
  for (const std::string view : {"z", "z", "z", "pg_temp.z"}) {
    cached(reader, "TABLE t");
    const std::string id = writer.value("UPDATE " + view + " SET id = id + 1 RETURNING id");
    EXPECT_EQ(reader.value("TABLE t"), id) << view;
  }
}

TEST_F(UnseenCacheWritesTest, a_write_to_a_partition_that_a_function_has_just_attached) {
  direct_.must(
      "CREATE TABLE parent (id int) PARTITION BY LIST (id); CREATE FUNCTION attach(yes bool) "
      "RETURNS void LANGUAGE plpgsql AS $$BEGIN IF yes THEN "
      "ALTER TABLE parent ATTACH PARTITION t DEFAULT; END IF; END$$");
  start({{"num_init_children", "1"}});
  Connection client = connect();
  const std::string count = "SELECT count(*) FROM parent";
  client.must("SELECT attach(false)");
  cached(client, "TABLE t");
  cached(client, count);
  client.must("SELECT attach(true)");
  cached(client, count);
  client.must("INSERT INTO t VALUES (2)");
  EXPECT_EQ(client.value(count), "2");
}

TEST_F(UnseenCacheWritesTest, a_view_that_casts_text_to_the_current_time_is_not_cached) {
  direct_.must("CREATE TYPE moment AS (at timestamptz); "
               "CREATE VIEW a AS SELECT '[now,)'::text::tstzrange FROM t; "
               "CREATE VIEW b AS SELECT '{now}'::text::timestamp[] FROM t; "
               "CREATE VIEW c AS SELECT '(now)'::text::moment FROM t");
  start();
  Connection client = connect();
  for (const char* sql : {"TABLE a", "TABLE b", "TABLE c"})
    EXPECT_TRUE(contains(verdict(client, sql), "not cached")) << sql;
}

} // namespace
} // namespace weir::test
