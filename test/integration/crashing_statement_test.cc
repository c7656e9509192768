// A statement that crashes its server, as by the OOM killer, does not crash the cluster (rule 57).
#include <array>
#include <csignal>

#include "test/support/lost_work.h"
#include "test/support/node_fixture.h"
#include "test/support/pending.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";
const char* const kReport = "SELECT pg_sleep(3) AS report FROM plain WHERE id = 1";

class CrashingStatementTest : public NodeFixture {
protected:
  void start_pool(Settings settings = {}) {
    provoke("@outage");
    settings.insert(
        {{"pool_mode", "transaction"}, {"causal_reads", "session"}, {"num_init_children", "1"}});
    start(settings);
    Connection client = connect();
    ASSERT_TRUE(weir_->reaches_standby(client, "SELECT pg_sleep(0) FROM plain WHERE id = 1"));
  }
  Connection connect() const { return Connection(weir_->conninfo()); }
  // The process that runs a statement with this word, or 0. The server may be recovering.
  pid_t process_of(int node, const std::string& word) const {
    Connection direct(cluster_.conninfo(node, "postgres"));
    if (!direct.ok()) return 0;
    const Answer found = direct.exec("SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND "
                                     "state = 'active' AND query LIKE '%" +
                                     word + "%'");
    return found.value().empty() ? 0 : std::stoi(found.value());
  }
  // Kills each process that runs the statement, and returns their number on each node.
  std::array<int, kNodes> crash_all(const Pending& statement, int at_most = 10) const {
    std::array<int, kNodes> crashes{};
    expect_soon("the statement ends", [&] {
      for (int node = 0; node < kNodes && at_most > 0; ++node) {
        const pid_t pid = process_of(node, "report");
        if (pid == 0) continue;
        ::kill(pid, SIGKILL);
        expect_soon("the process is gone", [&] { return !process_exists(pid); });
        ++crashes.at(static_cast<std::size_t>(node));
        --at_most;
      }
      return !statement.running();
    });
    return crashes;
  }
};

TEST_F(CrashingStatementTest, a_read_is_repeated_once_and_not_on_the_primary) {
  start_pool();
  for (const std::vector<const char*>& before :
       std::vector<std::vector<const char*>>{{}, {"BEGIN", kRead}, {"BEGIN READ WRITE"}}) {
    SCOPED_TRACE(before.empty() ? "alone" : before[0]);
    expect_soon("the standbys are back", [&] {
      return shown(*weir_, 1, "reason").empty() && shown(*weir_, 2, "reason").empty() &&
             cluster_.answers(1) && cluster_.answers(2);
    });
    Connection client = connect();
    ASSERT_TRUE(weir_->reaches_standby(client, kRead));
    for (const char* statement : before) client.must(statement);
    const Pending report(client, kReport);
    const auto crashes = crash_all(report);
    EXPECT_EQ(crashes[0], 0);
    EXPECT_EQ(crashes[1] + crashes[2], 2);
    EXPECT_FALSE(report.answer().ok());
    EXPECT_EQ(loss_at(client, "SELECT 1").substr(0, 6), "closed");
  }
}

TEST_F(CrashingStatementTest, a_read_waits_for_the_only_standby_to_recover) {
  start_pool({{"backend_weight2", "0"}});
  Connection client = connect();
  const Pending report(client, kReport);
  EXPECT_EQ(crash_all(report, 1), (std::array{0, 1, 0}));
  EXPECT_TRUE(report.answer().ok());
  EXPECT_EQ(weir_->nodes_of("report"), (std::vector{1, 1}));
}

// The planner calls the function, so DECLARE itself is slow.
TEST_F(CrashingStatementTest, the_first_cursor_of_a_transaction_is_declared_again) {
  sql(0, "CREATE FUNCTION slow_one() RETURNS int STABLE LANGUAGE sql "
         "AS 'SELECT 1 FROM pg_sleep(0.5)'");
  cluster_.wait_replayed();
  start_pool({{"backend_weight2", "0"}});
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT slow_one() FROM plain WHERE id = 1"));
  client.must("BEGIN READ ONLY");
  const Pending declare(client,
                        "DECLARE report CURSOR FOR SELECT id FROM plain WHERE id = slow_one()");
  EXPECT_EQ(crash_all(declare, 1), (std::array{0, 1, 0}));
  ASSERT_TRUE(declare.answer().ok());
  EXPECT_EQ(client.value("FETCH report"), "1");
  EXPECT_EQ(weir_->nodes_of("DECLARE report"), (std::vector{1, 1}));
}

TEST_F(CrashingStatementTest, a_read_survives_the_loss_of_all_standbys) {
  start_pool();
  Connection client = connect();
  const Pending report(client, kReport);
  for (int lost = 0; lost < 2; ++lost) {
    int node = 0;
    expect_soon("it runs on a standby", [&] {
      node = process_of(1, "report") != 0 ? 1 : 2;
      return process_of(node, "report") != 0;
    });
    cluster_.kill_hard(node);
  }
  EXPECT_TRUE(report.answer().ok());
  EXPECT_EQ(weir_->nodes_of("report").back(), 0);
}

TEST_F(CrashingStatementTest, only_other_clients_start_again_after_a_crash_of_the_primary) {
  start_pool();
  Connection client = connect();
  Connection other = connect();
  const std::string insert = "INSERT INTO written(v) SELECT 'counted' AS ";
  client.must(insert + "v FROM pg_sleep(0) WHERE false");
  ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  client.must("BEGIN");
  other.must("BEGIN");
  const Pending bystander(other, insert + "bystander FROM pg_sleep(3)");
  expect_soon("it runs", [&] { return process_of(0, "bystander") != 0; });
  const Pending report(client, insert + "report FROM pg_sleep(3)");
  EXPECT_EQ(crash_all(report), (std::array{1, 0, 0}));
  EXPECT_FALSE(report.answer().ok());
  EXPECT_EQ(loss_at(client, "COMMIT").substr(0, 6), "closed");
  EXPECT_EQ(bystander.answer().tag, "INSERT 0 1");
  other.must("COMMIT");
  EXPECT_EQ(sql(0, kCount), "1");
}

} // namespace
} // namespace weir::test
