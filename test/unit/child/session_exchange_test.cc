#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

using ExchangeTest = ComponentFixture;
using BatchSenderTest = ComponentFixture;
using RecoveryTest = ComponentFixture;
using QueryCancelTest = ComponentFixture;
using SessionTimersTest = ComponentFixture;
using InputSchedulerTest = ComponentFixture;
using HalfCloseTest = ComponentFixture;
using ClientWriterTest = ComponentFixture;
struct ReplyRelayTest : ComponentFixture {
  ReplyRelayTest() : ComponentFixture("max_client_state_size = 1kB") {}
};
struct CommitResolverTest : ComponentFixture {
  CommitResolverTest() : ComponentFixture("resolve_commit = on") {}
};
using enum Recovery::Action;

const Error kLost = make_error("08006", "closed");

TEST_F(ExchangeTest, AFailureEndsWithItsExchangeAndABarrierWithThePipeline) {
  for (const char* sql : {"SELECT 1", "BEGIN"})
    exchange.sent(read(msg::query(sql)).items[0], false);
  exchange.forbid_pipelining();
  exchange.feed('E');
  exchange.fail(Exchange::Failure::InText, false);
  exchange.feed('Z');
  exchange.finish();
  EXPECT_FALSE(exchange.failed() || exchange.allows_pipelining());
  exchange.feed('C');
  EXPECT_TRUE(is_begin(*exchange.complete("BEGIN").statement));
  exchange.feed('Z');
  exchange.finish();
  EXPECT_TRUE(exchange.at_sync_point() && exchange.allows_pipelining());
}

TEST_F(BatchSenderTest, AFailedDeferredBeginSkipsTheQuery) {
  defer_begin();
  EXPECT_EQ(msg::tags(send(primary, msg::query("DELETE FROM t"))), "PBEQ");
  EXPECT_FALSE(exchange.retains());
  EXPECT_FALSE(exchange.allows_pipelining());
  EXPECT_EQ(reply(msg::error("57014")), msg::error("57014", 'E'));
  EXPECT_EQ(msg::tags(drain(to_primary)), "S");
  EXPECT_TRUE(transaction.lost());
}

TEST_F(ReplyRelayTest, HidesAStandbysRefusalOnlyBeforeTheFirstRow) {
  send(standby, msg::query("SELECT 1"));
  EXPECT_EQ(msg::tags(reply(msg::row() + msg::error("25006"))), "TDEZ");
  send(standby, msg::query("SELECT 1"));
  relay.feed(standby, as_bytes(msg::frame('T', std::string(2, '\0')) + msg::error("25006")));
  EXPECT_EQ(exchange.rerun(), Rerun::OnPrimary);
  EXPECT_EQ(drain(to_client), "");
}

TEST_F(ReplyRelayTest, RejectsAnUnrequestedRow) {
  EXPECT_EQ(relay.feed(primary, as_bytes(msg::frame('D', std::string(2, '\0')))).event,
            ReplyRelay::Event::Lost);
  EXPECT_EQ(drain(to_client), "");
}

TEST_F(ReplyRelayTest, StopsAtTheMemoryLimit) {
  send(primary, msg::query("SET app.a = 1"));
  ASSERT_EQ(relay.feed(primary, as_bytes(msg::done("SET"))).event, ReplyRelay::Event::Disconnect);
  EXPECT_EQ(relay.take_error().sqlstate, "54000");
}

TEST_F(RecoveryTest, RetriesAReadElsewhere) {
  send(standby, msg::query("SELECT 1"));
  EXPECT_EQ(recovery.on_lost(standby, true, kLost).action, Retry);
  EXPECT_EQ(router.choose_node().node, 0);
}

TEST_F(RecoveryTest, NeverRetriesAWrite) {
  const std::pair<const char*, bool> cases[] = {{"DELETE FROM t", true},
                                                {"BEGIN; DELETE FROM t; COMMIT", true},
                                                {"BEGIN; DELETE FROM t", false}};
  for (const auto& [sql, is_in_doubt] : cases) {
    send(primary, msg::query(sql));
    EXPECT_EQ(recovery.may_commit(primary), is_in_doubt) << sql;
    const Recovery::Verdict verdict = recovery.on_lost(primary, true, kLost);
    EXPECT_EQ(verdict.action, Disconnect) << sql;
    EXPECT_EQ(verdict.error.sqlstate, "08006") << sql;
    EXPECT_EQ(has(verdict.error.message, "unknown"), is_in_doubt) << sql;
    exchange.drop_replies();
    exchange.finish();
  }
}

TEST_F(RecoveryTest, ASkippedRollbackDoesNotEndTheTransaction) {
  run_sql("BEGIN", "BEGIN", 'T');
  send(primary, msg::query("SELECT 1/0; ROLLBACK"));
  exchange.feed('E');
  exchange.fail(Exchange::Failure::DuringExecution, false);
  recovery.on_lost(primary, true, kLost);
  EXPECT_EQ(drain(to_client), msg::frame('Z', "E"));
}

TEST_F(RecoveryTest, APinnedSessionEndsWithItsPrimaryConnection) {
  run_sql("LISTEN a", "LISTEN");
  EXPECT_EQ(recovery.on_lost(standby, false, kLost).action, Continue);
  EXPECT_EQ(recovery.on_lost(primary, true, kLost).action, Disconnect);
}

TEST_F(RecoveryTest, ARefusedBeginLeavesAFailedTransaction) {
  read(msg::query("BEGIN"));
  EXPECT_EQ(recovery.refuse(make_error("53300", "scripted"), false).action, Answered);
  EXPECT_EQ(drain(to_client), msg::error("53300", 'E'));
}

TEST_F(CommitResolverTest, AnswersALostCommit) {
  run_sql("BEGIN", "BEGIN", 'T');
  EXPECT_TRUE(has(send(primary, msg::query("COMMIT")), CommitResolver::kXidQuery));
  commit.on_xid_row(as_bytes(std::string("\0\2\0\0\0\2", 6) + "42" + std::string(4, '\xff')));
  ASSERT_EQ(recovery.on_lost(primary, true, kLost).action, ResolveCommit);
  EXPECT_TRUE(has(commit.query(standby, {})->messages, "txid_status(42)"));
  EXPECT_FALSE(commit.answer("committed"));
  EXPECT_EQ(drain(to_client), msg::done("COMMIT"));
  EXPECT_TRUE(transaction.idle());
}

TEST_F(QueryCancelTest, IgnoresAnOldRequestAndPostponesOnce) {
  cancel.on_new_batch();
  EXPECT_FALSE(cancel.is_stale(monotonic_milliseconds(client.now()) - 500));
  EXPECT_TRUE(cancel.is_stale(monotonic_milliseconds(client.now()) - 1500));
  cancel.set_postponed(true);
  EXPECT_TRUE(cancel.take_postponed());
  EXPECT_FALSE(cancel.take_postponed());
}

TEST_F(SessionTimersTest, WaitingCountsTowardsTheQuery) {
  using std::chrono::seconds;
  client.login->limits = {.query_notify = seconds(1), .query = seconds(5)};
  const Monotonic start = client.now();
  timers.on_query(start);
  EXPECT_EQ(timers.check(TimeState::Phase::Waiting, start + seconds(2)).over,
            TimeOver::NotifyWaiting);
  EXPECT_EQ(timers.check(TimeState::Phase::Waiting, start + seconds(3)).over, TimeOver::Nothing);
  timers.on_query(start + seconds(4));
  EXPECT_EQ(timers.check(TimeState::Phase::Running, start + seconds(6)).over, TimeOver::Query);
  timers.on_ready(start + seconds(6));
  EXPECT_EQ(timers.check(TimeState::Phase::Idle, start + seconds(60)).over, TimeOver::Nothing);
}

TEST_F(InputSchedulerTest, MergesRequestsAndNeverRecurses) {
  int runs = 0;
  InputScheduler counting(client.loop(), [&] { ++runs; });
  EXPECT_TRUE(counting.enter());
  EXPECT_FALSE(counting.enter());
  EXPECT_TRUE(counting.take_repeat());
  counting.leave();
  counting.run_soon();
  counting.run_soon();
  client.loop().turn();
  EXPECT_EQ(runs, 1);
  counting.yield();
  while (counting.yielded()) client.loop().turn();
  EXPECT_EQ(runs, 2);
}

TEST_F(HalfCloseTest, TellsAClosedSocketFromAHalfClosedOne) {
  HalfClose half;
  half.begin(client.now());
  const auto gone = [&] {
    return half.is_gone(stream.fd(), output, "UTF8", client.now() + Milliseconds(1000));
  };
  ::shutdown(to_client.far.get(), SHUT_WR);
  EXPECT_FALSE(gone() || gone());
  EXPECT_EQ(msg::tags(drain(to_client)), "S");
  to_client.far = {};
  EXPECT_TRUE(gone());
}

TEST_F(HalfCloseTest, NoticesACloseAfterTheFirstProbeWasRead) {
  HalfClose half;
  half.begin(client.now());
  for (const int seconds : {1, 3, 5}) {
    EXPECT_FALSE(
        half.is_gone(stream.fd(), output, "UTF8", client.now() + Milliseconds(1000 * seconds)));
    EXPECT_EQ(msg::tags(drain(to_client)), "S") << "only a write reveals a closed TCP peer";
  }
}

TEST_F(ClientWriterTest, WritesNoNoticeInsideAMessage) {
  output.expect_rest(10, true);
  output.notice(kLost);
  EXPECT_EQ(output.take_rest(99), 10U);
  output.notice(kLost);
  EXPECT_EQ(msg::tags(drain(to_client)), "N");
}

} // namespace
} // namespace weir::child
