// The steps that each part of a session returns to the loop.
#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

struct SessionParts : ComponentFixture {
  Step receive(const std::string& bytes) {
    if (reader.has_batch()) core.next_batch();
    reader.append(as_bytes(bytes));
    reader.keep();
    return relay_part.read();
  }
  Step route(const std::string& sql) {
    EXPECT_EQ(receive(msg::query(sql)).kind, Step::Next);
    plan.entries.clear();
    statements.resolve(reader.batch());
    return routing.route(reader.batch(), plan);
  }
  Step admit(const std::string& sql) {
    EXPECT_EQ(route(sql).kind, Step::Next);
    return admission.admit(reader.batch(), plan);
  }
};

TEST_F(SessionParts, RelayWaitsBrieflyForASync) {
  timers.on_activity(client.now());
  const Step step = receive(msg::parse("", "SELECT 1"));
  EXPECT_EQ(step.kind, Step::Park);
  EXPECT_EQ(step.phase, ClientState::Idle);
  EXPECT_EQ(receive(msg::sync()).kind, Step::Next);
  EXPECT_TRUE(relay_part.owes_replies());
  EXPECT_EQ(receive(msg::frame('X')).kind, Step::Terminate);
}

TEST_F(SessionParts, RelayDisconnectsAClientThatBreaksTheProtocol) {
  const Step step = receive(msg::frame('?'));
  ASSERT_EQ(step.kind, Step::Disconnect);
  EXPECT_EQ(step.error->sqlstate, "08P01");
}

TEST_F(SessionParts, LocalAnswersOnlyWhatNeedsNoServer) {
  EXPECT_EQ(local_part.answer(read(msg::query("SELECT 1"))).kind, Step::Next);
  EXPECT_EQ(drain(to_client), "");
  EXPECT_EQ(local_part.answer(read(msg::query("BEGIN"))).kind, Step::Answered);
  EXPECT_EQ(drain(to_client), msg::done("BEGIN", 'T'));
  EXPECT_EQ(drain(to_primary), "");
}

TEST_F(SessionParts, RoutingRefusesAnInvalidSettingOfItsOwn) {
  const Step step = route("SET pgweir.min_lsn = 'nonsense'");
  ASSERT_EQ(step.kind, Step::Refuse);
  EXPECT_EQ(step.error->sqlstate, "22023");
}

TEST_F(SessionParts, AdmissionHoldsOnlyWritesDuringASwitchover) {
  view->held = true;
  publish_nodes();
  EXPECT_EQ(admit("SELECT 1").kind, Step::Next);
  EXPECT_EQ(attempt.node(), 1);
  EXPECT_EQ(admit("DELETE FROM t").kind, Step::AwaitPrimary);
  EXPECT_EQ(admission.await_primary().phase, ClientState::AwaitPrimary);
}

TEST_F(SessionParts, AdmissionKeepsAPipelineOnItsConnection) {
  send(primary, msg::query("DELETE FROM t"));
  EXPECT_EQ(admit("SELECT 1").kind, Step::Next);
  EXPECT_EQ(attempt.node(), 0);
  view->held = true;
  publish_nodes();
  EXPECT_EQ(admit("SELECT 1").kind, Step::Wait);
}

TEST_F(SessionParts, SetupProbesBeforeARelease) {
  struct Session final : Waiter {
    void resume_parked() override {}
  } session;
  EXPECT_EQ(setup_part.before_release(session).kind, Step::Next);
  run_sql("BEGIN READ WRITE", "BEGIN", 'T');
  run_sql("DECLARE c CURSOR WITH HOLD FOR SELECT 1", "DECLARE CURSOR", 'T');
  EXPECT_EQ(setup_part.before_release(session).kind, Step::Wait);
  run_sql("COMMIT", "COMMIT");
  EXPECT_EQ(setup_part.before_release(session).kind, Step::Query);
}

TEST_F(SessionParts, TrackingKeepsASessionWithStateAwake) {
  EXPECT_TRUE(tracking.can_save());
  run_sql("DECLARE c CURSOR WITH HOLD FOR SELECT 1", "DECLARE CURSOR");
  EXPECT_TRUE(tracking.has_job_state());
  EXPECT_FALSE(tracking.can_save());
  EXPECT_EQ(pooling.pin(), Pin::HoldCursor);
  run_sql("DISCARD ALL", "DISCARD ALL");
  EXPECT_FALSE(tracking.has_job_state());
  EXPECT_EQ(pooling.pin(), Pin::None);
}

TEST_F(SessionParts, PoolingKeepsTheRouteOfAnOpenTransaction) {
  run_sql("BEGIN READ WRITE", "BEGIN", 'T');
  pooling.change_route();
  EXPECT_FALSE(client.standby_only);
  EXPECT_EQ(pooling.reuse(primary).kind, Step::Next);
}

TEST_F(SessionParts, RecoveryFailsACanceledTransactionOnItsServerToo) {
  core.phase = ClientState::AwaitReplay;
  EXPECT_EQ(recovery_part.cancel_waiting().kind, Step::Refuse);
  run_sql("BEGIN READ WRITE", "BEGIN", 'T');
  const Step step = recovery_part.cancel_waiting();
  ASSERT_EQ(step.kind, Step::Query);
  EXPECT_EQ(step.query->handler(result), SetupOutcome::Refuse);
  EXPECT_EQ(result.error->sqlstate, "57014");
}

TEST_F(SessionParts, RecoveryLimitsTheRetriesOfASetupQuery) {
  read(msg::query("SELECT 1"));
  for (int i = 0; i < kMaxRetries; ++i) EXPECT_TRUE(recovery_part.on_setup_lost());
  EXPECT_FALSE(recovery_part.on_setup_lost());
}

TEST_F(SessionParts, PreparedStatementsGoIntoTheSnapshot) {
  const std::size_t empty = statements.memory();
  statements.on_local(read(msg::parse("a", "SELECT 1") + msg::sync()).items[0]);
  EXPECT_GT(statements.memory(), empty);
  SessionSnapshot snapshot;
  statements.save(snapshot);
  EXPECT_EQ(snapshot.statements.size(), 1U);
}

TEST_F(SessionParts, StatisticsNameTheConnectionInUse) {
  send(primary, msg::query("DELETE FROM t"));
  EXPECT_EQ(statistics.report.linked(), &primary);
  EXPECT_FALSE(statistics.report.answered());
  reply(msg::done("DELETE 0"));
  EXPECT_TRUE(statistics.report.answered());
}

} // namespace
} // namespace weir::child
