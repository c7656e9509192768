// An operator finds a statement and stops it: on the console, or on its server.
#include "test/support/overload_fixture.h"

namespace weir::test {
namespace {

using Outcomes = std::map<std::string, int>;

struct ActivityTest : OverloadFixture, testing::WithParamInterface<const char*> {
  static constexpr const char* kSleep = "SELECT pg_sleep(600), count(*) FROM gate";

  void start_balanced() {
    start(
        {{"pool_mode", GetParam()}, {"load_balance_mode", "on"}, {"log_per_node_statement", "on"}});
    Connection client(weir->conninfo());
    ASSERT_TRUE(weir->reaches_standby(client, "SELECT pg_sleep(0), count(*) FROM gate"));
  }
  // The row of kSleep, once a server other than `not_on` runs it.
  Record await_sleeper(const std::string& not_on = {}) {
    Record row;
    expect_soon("a server runs the read", [&] {
      std::vector<Record> all = activity("pg_sleep", "");
      if (all.size() != 1 || all[0]["server_pid"].empty() || all[0]["node"] == not_on) return false;
      row = all[0];
      return on_node(row).value("SELECT wait_event FROM pg_stat_activity WHERE pid = " +
                                row["server_pid"]) == "PgSleep";
    });
    return row;
  }
  Connection on_node(Record& row) {
    return Connection(cluster.conninfo(std::stoi(row["node"]), "postgres"));
  }
};

INSTANTIATE_TEST_SUITE_P(Pooling, ActivityTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(ActivityTest, it_lists_what_runs_on_all_nodes_and_one_command_cancels_it) {
  start_balanced();
  Connection idle(weir->conninfo());
  Connection in_transaction(weir->conninfo());
  in_transaction.must("BEGIN; INSERT INTO gate VALUES (1)");
  Connection reader(weir->conninfo() + " application_name=report");
  const Pending read(reader, kSleep);
  Record row = await_sleeper();
  EXPECT_EQ(row["id"], std::to_string(PQbackendPID(reader.raw())));
  EXPECT_EQ(row["application_name"] + ' ' + row["state"], "report active");
  EXPECT_EQ(row["statement"], "SELECT pg_sleep($1), count(*) FROM gate");
  std::vector<Record> all = show("SHOW ACTIVITY");
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0]["state"] + ' ' + all[0]["node"], "idle in transaction 0");

  const Call bystander(weir->conninfo(), "SELECT pg_sleep(600)");
  add_calls(3, kSleep);
  expect_activity("pg_sleep", "", 5);
  console->must("CANCEL CLIENT " + row["id"]);
  EXPECT_EQ(read.answer().sqlstate, "57014");
  console->must("CANCEL STATEMENT " + row["fingerprint"]);
  EXPECT_NE(console->notices().back().find("found 3 running"), std::string::npos);
  EXPECT_EQ(finish_calls(), (Outcomes{{"57014", 3}}));
  EXPECT_TRUE(bystander.pending.running());

  console->must("CANCEL CLIENT " + std::to_string(PQbackendPID(in_transaction.raw())));
  EXPECT_EQ(in_transaction.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(console->exec("CANCEL CLIENT 1").message, "client not found");
  reader.must("SELECT 1");
}

TEST_P(ActivityTest, a_read_that_an_administrator_terminates_is_not_run_again) {
  start_balanced();
  for (const bool in_transaction : {false, true}) {
    Connection client(weir->conninfo());
    if (in_transaction) client.must("BEGIN");
    const Pending read(client, kSleep);
    Record row = await_sleeper();
    on_node(row).must("SELECT pg_terminate_backend(" + row["server_pid"] + ")");
    EXPECT_FALSE(read.answer().ok());
    EXPECT_NE(client.error().find("terminated by an administrator"), std::string::npos)
        << client.error();
    EXPECT_FALSE(client.exec("SELECT 1").ok());
  }
  EXPECT_EQ(weir->nodes_of("pg_sleep(600)").size(), 2U);
  Connection client(weir->conninfo());
  EXPECT_TRUE(weir->reaches_standby(client, kSlow));
}

TEST_P(ActivityTest, a_read_that_meets_a_shutdown_runs_again) {
  start_balanced();
  add_calls(1, kSleep);
  Record first = await_sleeper();
  cluster.stop(std::stoi(first["node"]));
  console->must("CANCEL CLIENT " + await_sleeper(first["node"])["id"]);
  EXPECT_EQ(finish_calls(), (Outcomes{{"57014", 1}}));
}

} // namespace
} // namespace weir::test
