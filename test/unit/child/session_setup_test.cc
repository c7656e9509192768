#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

using StateSyncTest = ComponentFixture;
using ConnectionSetupTest = ComponentFixture;
using ConnectionSetTest = ComponentFixture;
using ClientStatementsTest = ComponentFixture;
using StatementMapperTest = ComponentFixture;
using StatementSetupTest = ComponentFixture;
using ParameterReporterTest = ComponentFixture;
struct SetupRunnerTest : ComponentFixture {
  SetupRunnerTest() : ComponentFixture("internal_query_timeout = 100") {}
};

TEST_F(StateSyncTest, ARefusedPreludeIsRepeatedAsARoundTrip) {
  run_sql("SET work_mem = '8MB'", "SET");
  EXPECT_TRUE(sync.is_current(primary));
  const Replay replay = sync.prelude_for(standby, false);
  ASSERT_EQ(replay.statements.size(), 1U);
  sync.start_prelude(standby, replay);
  EXPECT_EQ(sync.read_prelude(standby, as_bytes(msg::error("22023"))).outcome,
            PreludeAnswers::Outcome::Refused);
  standby.applied = 0;
  EXPECT_TRUE(sync.prelude_for(standby, false).empty());
  const auto query = sync.replay(standby, read(msg::query("SELECT 1")));
  ASSERT_TRUE(query && has(query->messages, "work_mem"));
  result.error = make_error("22023", "");
  EXPECT_EQ(query->handler(result), SetupOutcome::SkipNode);
}

TEST_F(StateSyncTest, OnlyItsResetRunsWithoutARefusedRole) {
  run_sql("SET ROLE gone", "SET");
  primary.applied = 0;
  result.error = make_error("42501", "");
  EXPECT_EQ(sync.replay(primary, read(msg::query("SELECT 1")))->handler(result),
            SetupOutcome::Refuse);
  EXPECT_EQ(sync.replay(primary, read(msg::query("RESET ROLE")))->handler(result),
            SetupOutcome::Continue);
  EXPECT_FALSE(has(sync.replay(primary, reader.batch())->messages, "gone"));
}

TEST_F(ConnectionSetupTest, MovesATransactionAndRollsBackTheStandby) {
  defer_begin();
  transaction.open_on(1, false);
  standby.status = 'T';
  const auto query = setup.next_query(primary, read(msg::query("DELETE FROM t")), plan);
  ASSERT_TRUE(query);
  EXPECT_EQ(query->messages, msg::query("BEGIN"));
  EXPECT_FALSE(setup.roll_back_abandoned());
  EXPECT_EQ(query->handler(result), SetupOutcome::Moved);
  EXPECT_TRUE(transaction.on_primary());
  EXPECT_EQ(&setup.roll_back_abandoned()->backend, &standby);
}

TEST_F(SetupRunnerTest, ASilentServerCountsAsLost) {
  const auto go_on = [](InternalResult&) { return SetupOutcome::Continue; };
  runner.start(setup_named(primary, {}, go_on),
               [&](SetupQuery&, InternalResult& ended) { result = ended; });
  EXPECT_NE(runner.foreground(), nullptr);
  while (runner.uses(primary)) client.loop().turn();
  EXPECT_TRUE(result.lost && result.timed_out);
}

TEST_F(ConnectionSetTest, KeepsPinnedAndBusyConnections) {
  runner.start(setup_sql(standby, "ROLLBACK"), {});
  connections.release_unpinned(Pin::Temporary, state.version(), nullptr);
  EXPECT_EQ(connections.primary(), &primary);
  EXPECT_EQ(connections.at(1), &standby);
  runner.abandon(standby);
  EXPECT_FALSE(connections.is_busy(standby));
}

TEST_F(ClientStatementsTest, CountsStatementsAndPortalsUntilTheyAreClosed) {
  for (const BatchItem& item :
       read(msg::parse("s", "SELECT 1") + msg::bind("s", "p") + msg::sync()).items)
    statements.on_local(item);
  const std::size_t both = statements.memory();
  statements.on_transaction_end();
  EXPECT_TRUE(statements.memory() > 0 && statements.memory() < both);
  names.checkpoint();
  names.forget("s");
  EXPECT_EQ(statements.memory(), 0U);
  names.rollback();
  EXPECT_EQ(read(msg::run("s")).items[1].statement->text(), "SELECT 1");
}

TEST_F(ClientStatementsTest, SharesOnlyUnderEqualSettings) {
  const auto number = [&](const char* name) {
    return read(msg::parse(name, "SELECT 1") + msg::sync()).items[0].shared_number();
  };
  const std::uint64_t first = number("a");
  EXPECT_EQ(number("b"), first);
  run_sql("SET search_path = other", "SET");
  EXPECT_NE(number("c"), first);
}

TEST_F(StatementMapperTest, PreparesAMissingStatementOnceAndInvisibly) {
  statements.on_local(read(msg::parse("mine", "SELECT 1") + msg::sync()).items[0]);
  const std::string sent = send(primary, msg::run("mine"));
  EXPECT_EQ(msg::tags(sent), "CPBES");
  EXPECT_FALSE(has(sent, "mine"));
  EXPECT_EQ(
      msg::tags(reply(msg::frame('3') + msg::frame('1') + msg::frame('2') + msg::done("SELECT 0"))),
      "2CZ");
  EXPECT_EQ(msg::tags(send(primary, msg::run("mine"))), "BES");
  relay.feed(primary, as_bytes(msg::error("26000")));
  EXPECT_EQ(exchange.rerun(), Rerun::Reprepare);
  EXPECT_TRUE(primary.shared.empty());
}

TEST_F(StatementSetupTest, AStandbyGetsAPreparedReadOrLeavesItToThePrimary) {
  run_sql("PREPARE s AS SELECT 1", "PREPARE");
  const Batch& batch = read(msg::query("EXECUTE s"));
  EXPECT_TRUE(preparer.has_statements(primary, batch, plan));
  const auto query = preparer.prepare(standby, batch, plan);
  ASSERT_TRUE(query && has(query->messages, "PREPARE s AS SELECT 1"));
  query->handler(result);
  EXPECT_TRUE(preparer.has_statements(standby, batch, plan));
  result.error = make_error("42P01", "");
  query->handler(result);
  EXPECT_EQ(attempt.node(), 0);
}

TEST_F(ParameterReporterTest, ReportsOnlyChanges) {
  EXPECT_FALSE(parameters.update(primary, "TimeZone", "UTC"));
  EXPECT_TRUE(parameters.update(standby, "TimeZone", "CET"));
  EXPECT_FALSE(parameters.update(primary, "TimeZone", "CET"));
  EXPECT_FALSE(parameters.update(standby, "in_hot_standby", "on"));
  EXPECT_EQ(parameters.value("TimeZone"), "CET");
}

} // namespace
} // namespace weir::child
