// A schema for each customer, all with the same objects.
#include <gtest/gtest.h>

#include <list>
#include <set>

#include "test/support/pgweir.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

// The table of s7 is unlogged, and the view of s8 calls a volatile function.
constexpr const char* kTenants = R"(DO $$ BEGIN FOR i IN 1..600 LOOP
  EXECUTE format('CREATE SCHEMA s%1$s; CREATE %2$s TABLE s%1$s.orders (id int);
      CREATE VIEW s%1$s.report AS SELECT %3$s FROM s%1$s.orders', i,
    CASE i WHEN 7 THEN 'UNLOGGED' ELSE '' END, CASE i WHEN 8 THEN 'txid_current()' ELSE 'id' END);
END LOOP; END $$)";

TEST(ManySchemasTest, pool_and_balance_like_one_schema) {
  const Cluster cluster;
  Connection(cluster.conninfo(0)).must(kTenants);
  cluster.wait_replayed();
  Pgweir weir(cluster, {{"pool_mode", "transaction"}, {"default_pool_size", "2"}});

  std::list<Connection> clients; // more than the pool has connections
  for (const std::string schema : {"s1", "s70", "s80", "s513", "s600"}) {
    Connection& client = clients.emplace_back(weir.conninfo());
    ASSERT_TRUE(weir.reaches_standby(client, "SELECT * FROM " + schema + ".orders")) << schema;
    client.must("SET search_path = " + schema);
    client.must("INSERT INTO orders VALUES (1)");
    ASSERT_TRUE(weir.reaches_standby(client, "SELECT * FROM report")) << schema;
  }

  Connection& client = clients.front();
  const auto target = [&](const std::string& sql) {
    return client.exec("SHOW ROUTE $$" + sql + "$$").rows.at(0).at(0).value_or("");
  };
  EXPECT_EQ(target("SELECT * FROM s7.orders"), "primary");
  EXPECT_EQ(target("SELECT * FROM s8.report"), "primary");
  EXPECT_EQ(target("SELECT * FROM s601.orders"), "primary");
  client.must("SET search_path = s8");
  EXPECT_EQ(target("SELECT * FROM report"), "primary");
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT * FROM orders"));
}

// s3.orders is a child of s4.orders, and the view of s2 reads the table of s1.
constexpr const char* kFewTenants = R"(
CREATE SCHEMA s1; CREATE SCHEMA s2; CREATE SCHEMA s3; CREATE SCHEMA s4; CREATE SCHEMA "T-5";
CREATE TABLE s1.orders (id int); CREATE TABLE s2.orders (id int); CREATE TABLE s4.orders (id int);
CREATE TABLE s3.orders () INHERITS (s4.orders); CREATE TABLE "T-5".orders (id int);
CREATE VIEW s1.report AS TABLE s1.orders; CREATE VIEW s2.report AS TABLE s1.orders;
CREATE VIEW "T-5".report AS TABLE "T-5".orders;
CREATE FUNCTION public.enter() RETURNS text LANGUAGE sql AS $$SELECT set_config('search_path', 's1', true)$$)";

TEST(ManySchemasTest, a_write_holds_back_only_the_reads_of_its_schema) {
  const Cluster cluster;
  Connection direct(cluster.conninfo(0));
  direct.must(kFewTenants);
  Pgweir weir(cluster, {{"pool_mode", "transaction"}, {"causal_reads", "global"}});
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  reader.must("SET search_path = \"T-5\", public");
  const std::string insert = "INSERT INTO orders VALUES (1)";
  const std::string other = "SELECT count(*) FROM report";
  struct Case {
    std::vector<std::string> statements; // they start with search_path = s2
    bool schema_is_certain;
  };
  const std::vector<Case> cases = {
      {{"INSERT INTO s1.orders VALUES (1)"}, true},
      {{"SET search_path = S1, public", insert}, true},
      {{"SELECT set_config('search_path', 'S1', false)", insert}, true},
      {{"BEGIN", "SET LOCAL search_path = s4", "SET LOCAL search_path = s1", insert, "COMMIT"},
       true},
      {{"BEGIN", "SELECT set_config('search_path', 's1', true)", "SAVEPOINT a",
        "SET LOCAL search_path = s2", "ROLLBACK TO a", insert, "COMMIT"},
       true},
      {{"SET search_path = s1", "BEGIN", "SET LOCAL search_path = s2", "COMMIT", insert}, true},
      {{"SET search_path = s1; " + insert}, false},
      {{"SET search_path = s1", "BEGIN", "SET LOCAL search_path = s2", "COMMIT; " + insert}, false},
      {{"BEGIN", "SELECT public.enter()", insert, "COMMIT"}, false},
      {{"INSERT INTO s3.orders VALUES (1)"}, false}};
  const auto run = [&](const Case& one) {
    writer.must("SET search_path = s2");
    for (const std::string& sql : one.statements) writer.must(sql);
  };
  // An unknown name would count for the whole database.
  for (const Case& one : cases) {
    run(one);
    for (const std::string& sql : one.statements) {
      expect_soon("the lookups of " + sql, [&] {
        const Row route = writer.exec("SHOW ROUTE $$" + sql + "$$").rows.at(0);
        return route.back().value_or("").find("not known yet") == std::string::npos;
      });
    }
  }
  for (const Case& one : cases) {
    SCOPED_TRACE(testing::PrintToString(one.statements));
    const std::vector<std::string> reads = {"SELECT count(*) FROM s1.orders",
                                            "SELECT count(*) FROM s2.report",
                                            "SELECT count(*) FROM s4.orders", other};
    for (const std::string& sql : reads) ASSERT_TRUE(weir.reaches_standby(reader, sql)) << sql;
    const PausedReplay paused(cluster);
    run(one);
    // First, because a client that has read on the primary does not return to a paused standby.
    const Row route = reader.exec("SHOW ROUTE $$" + other + "$$").rows.at(0);
    EXPECT_TRUE(!one.schema_is_certain || route.at(0) != "primary")
        << testing::PrintToString(route);
    for (const std::string& sql : reads) {
      if (sql == other) continue;
      Connection fresh(weir.conninfo());
      EXPECT_EQ(fresh.value(sql), direct.value(sql)) << sql;
    }
  }
}

// The server shows a default as it was written, for example in postgresql.conf.
TEST(ManySchemasTest, a_default_path_is_read_by_the_servers_rules) {
  const Cluster cluster;
  Connection direct(cluster.conninfo(0));
  direct.must(kFewTenants);
  direct.must("SELECT set_config('search_path', 'S1, s2', false)");
  direct.must("ALTER ROLE CURRENT_USER SET search_path FROM CURRENT");
  cluster.wait_replayed();
  Pgweir weir(cluster, {{"pool_mode", "transaction"}, {"causal_reads", "global"}});
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  ASSERT_EQ(writer.value("SHOW search_path"), "S1, s2");
  const std::string insert = "INSERT INTO orders VALUES (1)";
  const std::string read = "SELECT count(*) FROM s1.orders";
  writer.must(insert);
  ASSERT_TRUE(weir.reaches_standby(writer, "SELECT count(*) FROM orders"));
  ASSERT_TRUE(weir.reaches_standby(reader, read));

  const PausedReplay paused(cluster);
  writer.must(insert);
  EXPECT_EQ(reader.value(read), "2");
}

TEST(ManySchemasTest, a_migration_causes_few_lookups) {
  constexpr int kMigrated = 40;
  const Cluster cluster;
  Connection direct(cluster.conninfo(0));
  direct.must(kTenants);
  cluster.wait_replayed();
  Pgweir weir(
      cluster,
      {{"pool_mode", "transaction"}, {"default_pool_size", "1"}, {"num_init_children", "1"}});
  Connection migration(weir.conninfo());
  Connection reader(weir.conninfo());
  const std::string read = "SELECT * FROM s1.orders";
  ASSERT_TRUE(weir.reaches_standby(reader, read));

  Connection admin(cluster.conninfo(0, "postgres"));
  std::set<std::string> lookups; // their start times
  for (int i = 1; i <= kMigrated; ++i) {
    migration.must("ALTER TABLE s" + std::to_string(i) + ".orders ADD note text");
    reader.must(read);
    lookups.insert(admin.value(
        "SELECT max(query_start) FROM pg_stat_activity "
        "WHERE query LIKE '%EXECUTE weir_objects%orders%' AND pid <> pg_backend_pid()"));
  }
  EXPECT_LT(lookups.size(), kMigrated / 4U);
  EXPECT_TRUE(weir.reaches_standby(reader, read));
}

} // namespace
} // namespace weir::test
