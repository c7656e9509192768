#include "child/session/routing/admission.h"
#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

using RouterTest = ComponentFixture;
using ReadBalancerTest = ComponentFixture;
using AdmissionTest = ComponentFixture;
using ParseContextTest = ComponentFixture;
using LocalTransactionTest = ComponentFixture;
using LocalExecutorTest = ComponentFixture;
struct WriteTrackerTest : ComponentFixture {
  WriteTrackerTest() : ComponentFixture("disable_load_balance_on_write = always") {}
};

TEST_F(RouterTest, ChoosesTheNode) {
  const std::string select = msg::parse("", "SELECT 1");
  const std::pair<std::string, int> cases[] = {
      {msg::query("SELECT 1"), 1},
      {msg::query("DELETE FROM t"), 0},
      {select + msg::run(), 1},
      {select + msg::frame('H'), 1},
      {select + msg::bind() + msg::execute() + msg::frame('H'), 0},
      {msg::run("unknown"), 0}};
  for (const auto& [bytes, node] : cases) {
    read(bytes);
    EXPECT_EQ(attempt.node(), node) << msg::tags(bytes);
  }
}

TEST_F(RouterTest, WhatMovesATransactionOffAStandby) {
  defer_begin();
  transaction.open_on(1, false);
  const std::string run = msg::bind() + msg::execute();
  const std::pair<std::string, int> cases[] = {{msg::run(), 1},
                                               {msg::frame('H'), 1},
                                               {msg::bind("", "p") + msg::sync(), 0},
                                               {msg::bind() + msg::sync(), 0},
                                               {run + msg::frame('H'), 0},
                                               {run + msg::run("unknown"), 0}};
  for (const auto& [bytes, node] : cases) {
    read(msg::parse("", "SELECT 1") + bytes);
    EXPECT_EQ(attempt.node(), node) << msg::tags(bytes);
  }
}

TEST_F(RouterTest, ThePlainPathNeedsAReadAndAnUnpinnedSession) {
  EXPECT_TRUE(read_verdict.objection(Reader::Plain).empty() &&
              parsing.resolve(parsing.parse("SELECT 1")).plain);
  EXPECT_FALSE(parsing.resolve(parsing.parse("SELECT nextval('s')")).plain);
  run_sql("LISTEN a", "LISTEN");
  EXPECT_FALSE(read_verdict.objection(Reader::Plain).empty());
}

TEST_F(ReadBalancerTest, AnExclusionLastsForOneBatch) {
  EXPECT_EQ(balancer.choose(false).node, 1);
  attempt.exclude(1);
  EXPECT_EQ(balancer.choose(false).node, 0);
  attempt = {};
  EXPECT_EQ(balancer.choose(false).node, 1);
}

TEST(Attempt, LimitsFailuresAndKeepsItsFirstDeadline) {
  Attempt attempt;
  for (int i = 0; i < kMaxRetries; ++i) EXPECT_TRUE(attempt.count_failure());
  EXPECT_FALSE(attempt.count_failure());
  const Monotonic first = attempt.deadline({}, std::chrono::seconds(5));
  EXPECT_EQ(attempt.deadline(first, std::chrono::seconds(5)), first);
}

TEST_F(AdmissionTest, ASwitchoverHoldsOnlyNewTransactionsOnThePrimary) {
  EXPECT_TRUE(is_admitted(core, 0));
  view->held = true;
  publish_nodes();
  EXPECT_FALSE(is_admitted(core, 0));
  EXPECT_TRUE(is_admitted(core, 1));
  transaction.on_ready('T', false, 0, true);
  EXPECT_TRUE(is_admitted(core, 0));
  EXPECT_FALSE(admission_error(client, Monotonic::max()));
  EXPECT_EQ(admission_error(client, client.now())->sqlstate, "57P03");
}

TEST_F(ParseContextTest, AnAmbiguousTextIsGuessed) {
  const auto guessed = [&](std::string_view text) {
    return parsing.parse(text)->facts.statements.at(0).guessed;
  };
  run_sql("SET standard_conforming_strings = off", "SET");
  EXPECT_FALSE(guessed("SELECT 'a'"));
  EXPECT_TRUE(guessed("SELECT 'a\\'"));
  run_sql("SET client_encoding = 'SJIS'", "SET");
  EXPECT_TRUE(guessed("SELECT 'a'"));
}

TEST_F(WriteTrackerTest, AWriteKeepsLaterReadsOnThePrimary) {
  writes.add(parsing.resolve(parsing.parse("SELECT 1")), false);
  EXPECT_FALSE(writes.keeps_reads());
  writes.add(parsing.resolve(parsing.parse("DELETE FROM t")), false);
  EXPECT_TRUE(writes.keeps_reads());
  EXPECT_FALSE(writes.keeps_transactions());
}

TEST_F(LocalTransactionTest, AnswersAllOrNothing) {
  const std::string begin = msg::parse("", "BEGIN") + msg::bind() + msg::execute();
  EXPECT_EQ(local_transaction.execute(read(begin + msg::parse("", "SELECT 1") + msg::run()), out),
            LocalReply::NeedsServer);
  EXPECT_TRUE(transaction.idle());
  out.clear();
  EXPECT_EQ(local_transaction.execute(read(begin + msg::sync()), out), LocalReply::Done);
  EXPECT_EQ(msg::tags(out), "12C");
  EXPECT_TRUE(transaction.deferred());
}

TEST_F(LocalTransactionTest, ReportsALossOnceAndThenRefusesUntilTheEnd) {
  defer_begin();
  transaction.on_lost(make_error("40001", "lost"));
  const std::tuple<const char*, const char*, char> steps[] = {
      {"SELECT 1", "40001", 'E'}, {"SELECT 1", "25P02", 'E'}, {"COMMIT", "ROLLBACK", 'I'}};
  for (const auto& [sql, expected, status] : steps) {
    out.clear();
    local_transaction.execute(read(msg::query(sql)), out);
    EXPECT_TRUE(has(out, expected)) << expected;
    EXPECT_EQ(transaction.status(), status);
  }
}

TEST_F(LocalExecutorTest, RunsOneCommandAtATime) {
  EXPECT_FALSE(commands.handles(read(msg::query("SHOW timezone"))));
  const Batch& batch =
      read(msg::parse("", "SHOW POOL_VERSION") + msg::bind() + msg::execute() + msg::run());
  ASSERT_TRUE(commands.handles(batch));
  EXPECT_EQ(commands.execute(batch, out), LocalReply::Partial);
  EXPECT_EQ(msg::tags(out), "12DC");
  EXPECT_EQ(commands.execute(batch, out), LocalReply::Done);
  EXPECT_EQ(msg::tags(out), "12DC2DC");
}

} // namespace
} // namespace weir::child
