// PostgreSQL 19's WAIT FOR LSN, which pgweir answers for servers of any version.
#include <gtest/gtest.h>

#include "test/support/ini_fixture.h"
#include "test/support/lagging_reads.h"

namespace weir::test {
namespace {

struct WaitForLsnTest : LaggingReads {
  std::string wait_for_primary() {
    return "WAIT FOR LSN '" + direct_.value("SELECT pg_current_wal_insert_lsn()") + "'";
  }
};

TEST_F(WaitForLsnTest, later_reads_see_the_position) {
  Pgweir weir(cluster_, with("off"));
  Connection client(weir.conninfo());
  for (const std::string begin : {"", "BEGIN", "BEGIN READ ONLY; SELECT n FROM tally"}) {
    SCOPED_TRACE(begin);
    ASSERT_TRUE(weir.reaches_standby(client, kRead));
    const PausedReplay paused(cluster_);
    const std::string written = increment();
    EXPECT_NE(client.value(kRead), written);
    client.exec(begin);
    EXPECT_EQ(client.exec_params(wait_for_primary() + " WITH (TIMEOUT '1s')", {}).value(),
              "success");
    EXPECT_EQ(client.value("wait for lsn '0/1'"), "success") << "it does not lower the position";
    EXPECT_EQ(client.value(kRead), written);
    client.exec("ROLLBACK");
    EXPECT_EQ(client.value(kRead), written);
  }
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
}

TEST_F(WaitForLsnTest, it_never_reports_a_false_success) {
  Pgweir weir(cluster_, with("session", {{"load_balance_repeatable_read", "on"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  EXPECT_EQ(client.exec("WAIT FOR LSN 'nonsense'").sqlstate, "22P02");
  EXPECT_EQ(client.exec("WAIT FOR LSN 'FF/0'").sqlstate, "57014");
  EXPECT_EQ(client.value("WAIT FOR LSN 'FF/0' WITH (NO_THROW, TIMEOUT 10)"), "timeout");
  EXPECT_FALSE(client.exec(wait_for_primary() + " WITH (MODE 'standby_flush')").ok());
  EXPECT_FALSE(client.exec(wait_for_primary() + "; " + kRead).ok());
  for (const std::string mode : {"READ ONLY", "READ WRITE"}) {
    client.must("BEGIN ISOLATION LEVEL REPEATABLE READ " + mode);
    client.must(kRead);
    EXPECT_EQ(client.exec(wait_for_primary()).sqlstate, "55000") << mode;
    EXPECT_EQ(client.exec("COMMIT").tag, "ROLLBACK");
  }
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
}

TEST_F(WaitForLsnTest, a_server_outside_the_cluster_answers_it_itself) {
  const IniPgweir weir(cluster_, "app = @1");
  const std::string command = "WAIT FOR LSN '0/1'";
  EXPECT_EQ(Connection(weir.conninfo()).exec(command).text(),
            Connection(cluster_.conninfo(1)).exec(command).text());
}

} // namespace
} // namespace weir::test
