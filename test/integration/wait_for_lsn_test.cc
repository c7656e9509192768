// PostgreSQL 19's WAIT FOR LSN, which pgweir answers for servers of any version.
#include <gtest/gtest.h>

#include "test/support/ini_fixture.h"
#include "test/support/lagging_reads.h"
#include "test/support/raw_client.h"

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

TEST_F(WaitForLsnTest, it_fails_in_a_pipeline_whose_transaction_may_have_a_snapshot) {
  Pgweir weir(cluster_, with("off"));
  const auto flushed = [](const std::string& sql) {
    return msg::parse("", sql) + msg::bind("", "") + msg::execute("") + msg::flush();
  };
  RawClient client(weir.port());
  client.login();
  client.ask(msg::query("SET default_transaction_isolation = 'repeatable read'"));
  client.send(flushed("INSERT INTO tally VALUES (-1)"));
  client.read_to('C');
  const std::string answer = outline(client.ask(flushed(wait_for_primary()) + msg::sync()));
  EXPECT_TRUE(contains(answer, "E:") && answer.ends_with("Z:I")) << answer;
  EXPECT_EQ(direct_.value("SELECT count(*) FROM tally"), "1") << "the error undoes the INSERT";
}

TEST_F(WaitForLsnTest, it_can_be_prepared) {
  Pgweir weir(cluster_, with("off"));
  RawClient client(weir.port());
  client.login();
  EXPECT_EQ(outline(client.ask(msg::parse("w", wait_for_primary()) + msg::sync())), "1 Z:I");
  EXPECT_EQ(outline(client.ask(msg::query("SELECT name FROM pg_prepared_statements"))),
            "T D:w C:SELECT 1 Z:I");
  EXPECT_EQ(outline(client.ask(msg::bind("", "w") + msg::execute("") + msg::sync())),
            "2 D:success C:WAIT Z:I");
}

TEST_F(WaitForLsnTest, a_server_outside_the_cluster_answers_it_itself) {
  const IniPgweir weir(cluster_, "app = @1");
  const std::string command = "WAIT FOR LSN '0/1'";
  EXPECT_EQ(Connection(weir.conninfo()).exec(command).text(),
            Connection(cluster_.conninfo(1)).exec(command).text());
}

} // namespace
} // namespace weir::test
