// Reads on standbys, and the statements that must stay on the primary.
#include "test/core/installation.h"

namespace weir::test {
namespace {

using Split = Installation;

constexpr const char* kRead = "SELECT v FROM plain WHERE id = 1";

TEST_F(Split, reads_reach_both_standbys_and_writes_the_primary) {
  start();
  std::set<int> nodes;
  expect_soon("a read on each standby", [&] {
    Connection client(conninfo());
    nodes.insert(weir().node_of(client, kRead));
    return nodes.contains(1) && nodes.contains(2);
  });
  Connection client(conninfo());
  for (const char* sql : {"INSERT INTO rows VALUES ('x')", "SELECT f_writes('x')",
                          "SELECT * FROM rows FOR UPDATE", "SELECT * FROM unlogged_t"})
    EXPECT_EQ(weir().node_of(client, sql), 0) << sql;
}

TEST_F(Split, every_client_sees_an_acknowledged_write_although_the_standbys_lag) {
  start();
  Connection writer(conninfo());
  Connection reader(conninfo());
  const char* count = "SELECT count(*) FROM rows";
  ASSERT_TRUE(weir().reaches_standby(reader, count));
  for (int rows = 1; rows <= 50; ++rows) {
    writer.must("INSERT INTO rows VALUES ('x')");
    ASSERT_EQ((rows % 2 == 0 ? reader : writer).value(count), std::to_string(rows));
  }
  EXPECT_TRUE(weir().reaches_standby(writer, count));
}

TEST_F(Split, a_transaction_reads_on_a_standby_until_it_writes) {
  start();
  Connection client(conninfo());
  client.must("BEGIN");
  expect_soon("a transaction that reads on a standby", [&] {
    client.must("ROLLBACK");
    client.must("BEGIN");
    return weir().node_of(client, kRead) > 0;
  });
  EXPECT_EQ(weir().node_of(client, "INSERT INTO rows VALUES ('mine')"), 0);
  EXPECT_EQ(client.value("SELECT id FROM rows"), "mine");
  client.must("ROLLBACK");
  EXPECT_EQ(client.value("SELECT count(*) FROM rows"), "0");
}

TEST_F(Split, a_temporary_table_hides_its_namesake_from_its_session_only) {
  start();
  Connection owner(conninfo());
  Connection other(conninfo());
  ASSERT_TRUE(weir().reaches_standby(owner, kRead));
  owner.must("CREATE TEMP TABLE plain AS SELECT 1 AS id, 'temporary' AS v");
  EXPECT_EQ(owner.value(kRead), "temporary");
  EXPECT_EQ(other.value(kRead), "row 1");
  EXPECT_TRUE(weir().reaches_standby(other, kRead));
}

} // namespace
} // namespace weir::test
