// A schema for each customer, all with the same objects.
#include <gtest/gtest.h>

#include <list>

#include "test/support/pgweir.h"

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

} // namespace
} // namespace weir::test
