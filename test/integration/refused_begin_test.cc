// A server refuses a BEGIN that pgweir has already answered.
#include <gtest/gtest.h>

#include "test/support/meddler.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

const std::string kRead = "SELECT v FROM plain WHERE id = 1";

// BEGIN goes in front of the first statement, in the same write: where it fails the statement must
// not run.
TEST(transaction, a_begin_that_the_primary_refuses) {
  const Cluster& cluster = Cluster::shared();
  Meddler primary(cluster.port(0));
  Pgweir weir(cluster, {{"backend_port0", std::to_string(primary.port())}});
  Connection client(weir.conninfo());
  client.must("DELETE FROM written WHERE v = 'never'");
  for (const bool extended : {false, true}) {
    SCOPED_TRACE(extended ? "extended" : "simple");
    const auto insert = [&] {
      return extended ? client.exec_params("INSERT INTO written(v) VALUES ($1)", {"never"})
                      : client.exec("INSERT INTO written(v) VALUES ('never')");
    };
    ASSERT_TRUE(weir.reaches_standby(client, kRead)); // what was used before is known by now
    client.must("BEGIN");
    primary.change("BEGIN", "BEGIX");
    EXPECT_EQ(insert().sqlstate, "42601");
    EXPECT_EQ(primary.changed(), 1);
    primary.change("", "");
    EXPECT_EQ(client.transaction(), 'E');
    EXPECT_EQ(insert().sqlstate, "25P02");
    EXPECT_EQ(client.exec("SAVEPOINT a").sqlstate, "25P02");
    EXPECT_EQ(client.exec("COMMIT").tag, "ROLLBACK");
    EXPECT_EQ(client.transaction(), 'I');
    EXPECT_EQ(client.value("SELECT count(*) FROM written WHERE v = 'never'"), "0");
    client.must("BEGIN");
    client.must("SET LOCAL work_mem = '3MB'");
    EXPECT_EQ(client.value("SHOW work_mem"), "3MB");
    client.must("COMMIT");
    EXPECT_EQ(client.value("SHOW work_mem"), "4MB");
  }
}

TEST(transaction, messages_that_follow_the_first_statement_at_once) {
  const Cluster& cluster = Cluster::shared();
  Meddler primary(cluster.port(0));
  Pgweir weir(cluster, {{"backend_port0", std::to_string(primary.port())}});
  Connection direct(cluster.conninfo(0));
  Connection reader(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(reader, kRead)); // BEGIN is deferred only with a standby
  const std::string insert = query("INSERT INTO written(v) VALUES ('pipelined')");
  const std::string copy_data("d\0\0\0\5x", 6);
  for (const bool refused : {false, true}) {
    for (const std::string& between : {std::string(), copy_data}) {
      SCOPED_TRACE(std::string(refused ? "refused " : "accepted ") + (between.empty() ? "" : "d"));
      direct.must("DELETE FROM written WHERE v = 'pipelined'");
      RawClient client(weir.port());
      client.login();
      EXPECT_EQ(outline(client.ask(query("BEGIN"))), "C:BEGIN Z:T");
      if (refused) primary.change("BEGIN", "BEGIX");
      client.send(insert + between + query("SELECT 1"));
      EXPECT_EQ(outline(client.read_to_ready()), refused ? "E:42601 Z:E" : "C:INSERT 0 1 Z:T");
      EXPECT_EQ(outline(client.read_to_ready()), refused ? "E:25P02 Z:E" : "T D:1 C:SELECT 1 Z:T");
      primary.change("", "");
      EXPECT_EQ(outline(client.ask(query("COMMIT"))), refused ? "C:ROLLBACK Z:I" : "C:COMMIT Z:I");
      EXPECT_EQ(direct.value("SELECT count(*) FROM written WHERE v = 'pipelined'"),
                refused ? "0" : "1");
    }
  }
}

TEST(transaction, a_begin_that_a_standby_refuses) {
  const Cluster& cluster = Cluster::shared();
  Meddler standby(cluster.port(1));
  Pgweir weir(cluster,
              {{"backend_port1", std::to_string(standby.port())}, {"backend_weight2", "0"}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  client.must("BEGIN");
  standby.change("BEGIN", "BEGIX");
  EXPECT_EQ(client.value(kRead), "row 1");
  EXPECT_EQ(standby.changed(), 1);
  EXPECT_EQ(client.transaction(), 'T');
  client.must("INSERT INTO written(v) VALUES ('elsewhere')");
  client.must("COMMIT");
  standby.change("", "");
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
}

} // namespace
} // namespace weir::test
