#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

using SideEffectTrackerTest = ComponentFixture;
using StateProbeTest = ComponentFixture;
using SequenceTrackerTest = ComponentFixture;
using TransactionTest = ComponentFixture;
using ListenStateTest = ComponentFixture;

TEST(PinSet, OnlyLastingPinsPreventAReconnect) {
  PinSet pins;
  pins.add(Pin::Cursor, Pin::Prepared);
  EXPECT_TRUE(pins.survives_reconnect());
  const PinSet::Checkpoint before = pins.checkpoint();
  pins.add(Pin::Locks, Pin::Code);
  pins.set_code_reason(Pin::Unseen);
  EXPECT_EQ(pins.lasting(), Pin::Unseen);
  pins.restore(before);
  EXPECT_EQ(pins.lasting(), Pin::Locks);
}

TEST(PinSet, KnowsALimitedNumberOfTemporaryTables) {
  PinSet pins;
  pins.add_temporary();
  for (int i = 0; i < 100; ++i) pins.add_temp_name(std::to_string(i));
  EXPECT_TRUE(pins.is_temp_table("99"));
  pins.add_temp_name("another");
  EXPECT_FALSE(pins.knows_temp_names());
}

TEST_F(TransactionTest, CanBeReopenedUnlessItHasFailed) {
  transaction.on_ready('T', false, 1, false);
  EXPECT_TRUE(transaction.can_move());
  transaction.detach();
  EXPECT_TRUE(transaction.deferred() && transaction.node() < 0);
  transaction.open_on(0, true);
  EXPECT_FALSE(transaction.can_move());
  transaction.fail();
  transaction.detach();
  EXPECT_TRUE(transaction.lost());
  transaction.on_local_ready('I', true);
  EXPECT_TRUE(transaction.idle());
}

TEST_F(SideEffectTrackerTest, PinsUntilDiscardAll) {
  const std::pair<const char*, Pin> cases[] = {
      {"SELECT 1", Pin::None},
      {"CREATE TEMP TABLE t ()", Pin::Temporary},
      {"LISTEN a", Pin::Listen},
      {"DECLARE c CURSOR WITH HOLD FOR SELECT 1", Pin::HoldCursor},
      {"SELECT pg_advisory_lock(1)", Pin::Locks},
      {"DELETE FROM t", Pin::LookUp}};
  for (const auto& [sql, pin] : cases) {
    run_sql(sql, "OK");
    EXPECT_EQ(effects.pin(false), pin) << sql;
    run_sql("DISCARD ALL", "DISCARD ALL");
    EXPECT_EQ(effects.pin(false), Pin::None) << sql;
  }
}

TEST_F(SideEffectTrackerTest, ARejectedStatementDoesNotPin) {
  send(primary, msg::query("SELEC"));
  EXPECT_FALSE(effects.idle());
  reply(msg::error("42601"));
  EXPECT_TRUE(effects.idle());
}

TEST_F(StateProbeTest, AFailedProbeKeepsThePin) {
  EXPECT_FALSE(probe.next_query());
  run_sql("LISTEN a", "LISTEN");
  result.error = make_error("57014", "");
  int probes = 0;
  for (; const auto query = probe.next_query(); ++probes) query->handler(result);
  EXPECT_EQ(probes, 2); // the second one lifts statement_timeout
  EXPECT_EQ(effects.pin(false), Pin::Listen);
  const Findings nothing;
  effects.on_findings(nothing);
  EXPECT_EQ(effects.pin(false), Pin::None);
}

TEST_F(SequenceTrackerTest, HidesTheValuesOfOtherSessions) {
  SequenceTracker sequences(client, transaction);
  primary.drawn_by = client.number + 1;
  EXPECT_FALSE(sequences.must_discard(primary, read(msg::query("SELECT 1")), plan));
  EXPECT_TRUE(sequences.must_discard(primary, read(msg::query("SELECT lastval()")), plan));
  primary.drawn_by = 0;
  sequences.on_sent(primary, read(msg::query("DELETE FROM t")), plan, true);
  EXPECT_EQ(primary.drawn_by, client.number);
  sequences.on_lookups_done(&primary);
  EXPECT_EQ(primary.drawn_by, 0U);
}

TEST_F(ListenStateTest, WaitsForRepliesAndFallsBackWithoutAListener) {
  send(primary, msg::query("SELECT 1"));
  const Batch& batch = read(msg::query("LISTEN a"));
  EXPECT_EQ(listen.before_send(batch, plan).kind, Step::Wait);
  reply(msg::done("SELECT 0"));
  EXPECT_EQ(listen.before_send(batch, plan).kind, Step::Next);
  EXPECT_FALSE(listen.is_shared("a"));
  listen.on_ready(primary);
  EXPECT_FALSE(listen.active());
}

} // namespace
} // namespace weir::child
