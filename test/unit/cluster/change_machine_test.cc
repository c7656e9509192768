#include "cluster/failover/change_machine.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "cluster/failover/change_reply.h"

namespace weir::cluster {
namespace {

using enum ChangeStep;
using namespace std::chrono_literals;
using Verdict = FailoverPlan::Verdict;
using Edit = std::function<void(ChangeFacts&)>;

constexpr ChangeLimits kLimits{2s, 5s, 20s, 8s, 30s, true};
constexpr Monotonic kStart = Monotonic{} + 100s;

// Node 0 is the primary and node 1 the target.
struct Trial {
  ChangeState state;
  ChangeFacts facts;

  // The next step and what is done on the way.
  std::string step(const Edit& edit = [](ChangeFacts&) {}) {
    edit(facts);
    const Transition transition = advance(state, facts, kLimits);
    std::string text(enum_name(transition.next.step));
    for (const NodeId node : transition.fence) text += fmt::format(" fence{}", node);
    for (const NodeId node : transition.release) text += fmt::format(" release{}", node);
    if (transition.next.failure != ChangeFailure::None)
      text += " " + std::string(enum_name(transition.next.failure));
    const bool new_task = transition.next.step != state.step && transition.next.step != Verifying;
    if (new_task) facts.task = TaskState::Running;
    state = transition.next;
    return text;
  }
};

Edit task(TaskState state) {
  return [state](ChangeFacts& facts) { facts.task = state; };
}
Edit after(Milliseconds time) {
  return [time](ChangeFacts& facts) { facts.now += time; };
}
Edit primary_is(int node) {
  return [node](ChangeFacts& facts) { facts.primary = NodeId(node); };
}
Edit plan(Verdict verdict, int candidate = -1) {
  return [=](ChangeFacts& facts) { facts.plan = {verdict, candidate, "why"}; };
}
Edit mandate(Mandate mandate) {
  return [mandate](ChangeFacts& facts) { facts.mandate = mandate; };
}
Edit set(bool ChangeFacts::*fact, bool value = true) {
  return [=](ChangeFacts& facts) { facts.*fact = value; };
}

// A failover that has reached `step`. In Idle, the primary has just been lost.
Trial failover_at(ChangeStep step, Mandate by = Mandate::Promote) {
  Trial run;
  run.state.primary = NodeId(0);
  run.facts.now = kStart;
  run.facts.primary_lost = true;
  run.facts.mandate = by;
  run.facts.plan = {Verdict::Promote, 1, "why"};
  run.facts.candidate_lsn = 77;
  run.step();
  if (step != Idle) run.step(after(kLimits.delay));
  for (int i = 0; i < 10 && run.state.step != step; ++i) run.step(task(TaskState::Done));
  EXPECT_EQ(run.state.step, step);
  return run;
}

Trial command_at(ChangeKind kind, ChangeStep step) {
  Trial run;
  run.state = begin_command({}, kind, NodeId(0), NodeId(1));
  run.facts.now = kStart;
  run.facts.primary_lost = kind == ChangeKind::Promotion;
  if (kind == ChangeKind::Switchover) run.facts.primary = NodeId(0);
  for (int i = 0; i < 10 && run.state.step != step; ++i) {
    const bool times_out = run.state.step == Draining && step == Abandoning;
    if (times_out) run.facts.now += kLimits.switchover;
    run.facts.drained = run.state.step == Draining && !times_out;
    run.step(task(TaskState::Done));
  }
  run.facts.drained = false;
  EXPECT_EQ(run.state.step, step);
  return run;
}

struct Row {
  ChangeStep from;
  std::vector<Edit> edits;
  const char* expected;
};

void check(const std::vector<Row>& rows, const std::function<Trial(ChangeStep)>& reach) {
  int number = 0;
  for (const Row& row : rows) {
    Trial run = reach(row.from);
    for (const Edit& edit : row.edits) edit(run.facts);
    EXPECT_EQ(run.step(), row.expected) << "row " << number << " from " << enum_name(row.from);
    ++number;
  }
}

TEST(ChangeMachine, failover) {
  const Edit is_back = set(&ChangeFacts::primary_lost, false);
  const Edit target_lost = set(&ChangeFacts::target_lost);
  check({{Idle, {}, "Idle"},
         {Idle, {after(500ms)}, "Checking"},
         {Idle, {after(2s), primary_is(0)}, "Idle"},
         {Idle, {after(2s), is_back}, "Idle"},
         {Idle, {after(2s), mandate(Mandate::Off)}, "Idle"},
         {Idle, {after(2s), mandate(Mandate::Elsewhere)}, "Idle"},
         {Idle, {after(2s), plan(Verdict::Nothing)}, "Idle"},
         {Checking, {}, "Checking"},
         {Checking, {is_back}, "Idle"},
         {Checking, {primary_is(2)}, "Idle"},
         {Choosing, {}, "Agreeing"},
         {Choosing, {plan(Verdict::Wait)}, "Choosing"},
         {Choosing, {plan(Verdict::Nothing)}, "Idle release0"},
         {Choosing, {is_back}, "Idle release0"},
         {Choosing, {primary_is(2)}, "Repointing"},
         {Choosing, {mandate(Mandate::Elsewhere)}, "Idle"},
         {Agreeing, {}, "Agreeing"},
         {Agreeing, {task(TaskState::Done), target_lost}, "Choosing fence0"},
         {Agreeing, {task(TaskState::Failed)}, "Choosing fence0"},
         {Agreeing, {after(5s)}, "Choosing fence0"},
         {Promoting, {}, "Promoting"},
         {Promoting, {task(TaskState::Done)}, "Verifying"},
         {Promoting, {task(TaskState::Uncertain)}, "Verifying"},
         {Promoting, {task(TaskState::Failed)}, "Choosing fence0"},
         {Promoting, {target_lost}, "Choosing fence1 fence0"},
         {Promoting, {after(5s)}, "Verifying"},
         {Promoting, {primary_is(1)}, "Repointing"},
         {Promoting, {mandate(Mandate::Elsewhere)}, "Idle"},
         {Verifying, {}, "Verifying"},
         {Verifying, {primary_is(1)}, "Repointing"},
         {Verifying, {target_lost}, "Choosing fence1 fence0"},
         {Verifying, {after(5s)}, "Promoting"}},
        [](ChangeStep step) { return failover_at(step); });
}

TEST(ChangeMachine, failover_by_command) {
  check({{Promoting, {after(19s)}, "Promoting"},
         {Promoting, {set(&ChangeFacts::target_lost)}, "Promoting"},
         {Promoting, {primary_is(2)}, "Repointing"},
         {Promoting, {after(20s)}, "Idle release0"},
         {Verifying, {after(10s)}, "Verifying"},
         {Verifying, {after(9s), task(TaskState::Uncertain)}, "Verifying"},
         {Verifying, {after(10s), task(TaskState::Uncertain)}, "Idle release0"}},
        [](ChangeStep step) { return failover_at(step, Mandate::RunCommand); });
  Trial run = failover_at(Promoting, Mandate::RunCommand);
  run.step(after(20s));
  EXPECT_EQ(run.step(after(1h)), "Idle") << "the command runs once";
}

TEST(ChangeMachine, nothing_is_fenced_before_the_delay_or_against_an_objection) {
  Trial run = failover_at(Idle);
  EXPECT_EQ(run.step(after(500ms)), "Checking");
  EXPECT_TRUE(run.state.is_free()) << "an operator may promote meanwhile";
  EXPECT_EQ(run.step(task(TaskState::Done)), "Idle");
  EXPECT_EQ(run.step(after(1499ms)), "Idle");
  EXPECT_EQ(run.step(after(1ms)), "Choosing fence0");

  run = failover_at(Checking);
  run.facts.task_error = "node 1 still receives WAL";
  EXPECT_EQ(run.step(task(TaskState::Failed)), "Idle");
  EXPECT_EQ(run.step(after(4999ms)), "Idle");
  EXPECT_EQ(run.step(after(1ms)), "Checking");
}

TEST(ChangeMachine, only_the_first_contender_that_returns_is_used) {
  Trial run = failover_at(Promoting);
  EXPECT_EQ(run.step(set(&ChangeFacts::target_lost)), "Choosing fence1 fence0");
  EXPECT_EQ(run.state.outage.excluded, std::vector{1});
  EXPECT_EQ(run.step(plan(Verdict::Nothing)), "Idle release1 release0");
  EXPECT_EQ(run.step(primary_is(0)), "Idle fence1");
  EXPECT_TRUE(run.state.outage.contenders.empty());
}

TEST(ChangeMachine, no_second_standby_is_promoted_while_the_first_may_finish) {
  Trial run = failover_at(Verifying);
  EXPECT_FALSE(run.state.is_overdue());
  for (const TaskState outcome : {TaskState::Uncertain, TaskState::Failed, TaskState::Running}) {
    EXPECT_EQ(run.step(after(5s)), "Promoting");
    EXPECT_TRUE(run.state.is_overdue());
    run.step(task(outcome));
    if (run.state.step == Promoting) run.step(after(5s));
    EXPECT_EQ(run.state.step, Verifying);
    EXPECT_EQ(run.state.target, NodeId(1));
  }
  EXPECT_EQ(Trial(run).step(primary_is(1)), "Repointing");
  EXPECT_EQ(run.step(set(&ChangeFacts::target_lost)), "Choosing fence1 fence0");

  run = command_at(ChangeKind::Promotion, Promoting);
  EXPECT_EQ(run.step(after(5s)), "Idle Timeout");
  EXPECT_EQ(run.state.outage.contenders, std::vector{1}) << "a failover must choose the same";
}

TEST(ChangeMachine, after_a_power_cut_the_primary_has_time_to_return) {
  Trial run = failover_at(Idle);
  EXPECT_EQ(Trial(run).step(after(2s)), "Checking") << "some server was up all the time";
  run.step(set(&ChangeFacts::all_down));
  run.facts.all_down = false;
  EXPECT_EQ(run.step(after(29s)), "Idle");
  EXPECT_EQ(Trial(run).step(plan(Verdict::Promote, 2)), "Idle");
  EXPECT_EQ(run.step(after(1s)), "Checking");
}

TEST(ChangeMachine, retries_become_rarer) {
  Trial run = failover_at(Choosing);
  for (const Milliseconds pause : {10s, 20s, 40s}) {
    run.step(plan(Verdict::Nothing));
    plan(Verdict::Promote, 1)(run.facts);
    EXPECT_EQ(run.step(after(pause - 1ms)), "Idle");
    EXPECT_EQ(run.step(after(1ms)), "Checking");
    run.step(task(TaskState::Done));
    EXPECT_EQ(run.step(), "Choosing fence0");
  }
}

TEST(ChangeMachine, repointing_ends_with_its_task_or_its_primary) {
  Trial run = failover_at(Verifying);
  run.step(primary_is(1));
  EXPECT_EQ(run.state.primary, NodeId(1));
  EXPECT_EQ(run.state.replaced, NodeId(0));
  EXPECT_EQ(run.step(mandate(Mandate::Elsewhere)), "Repointing");
  EXPECT_EQ(Trial(run).step(task(TaskState::Done)), "Idle");
  EXPECT_EQ(Trial(run).step(primary_is(-1)), "Idle");
}

TEST(ChangeMachine, switchover) {
  const Edit failed = task(TaskState::Failed);
  const Edit done = task(TaskState::Done);
  const Edit old_lost = set(&ChangeFacts::primary_lost);
  const Edit target_lost = set(&ChangeFacts::target_lost);
  const Edit writable = set(&ChangeFacts::target_writable);
  check({{Checking, {failed}, "Idle TaskFailed"},
         {Checking, {after(1h)}, "Checking"},
         {Probing, {failed}, "Idle TaskFailed"},
         {Probing, {after(8s)}, "Idle Timeout"},
         {Probing, {old_lost}, "Idle PrimaryLost"},
         {Probing, {target_lost}, "Idle TargetLost"},
         {Agreeing, {failed}, "Idle TaskFailed"},
         {Agreeing, {after(1h)}, "Agreeing"},
         {Draining, {done}, "Draining"},
         {Draining, {set(&ChangeFacts::drained)}, "Fencing"},
         {Draining, {after(8s)}, "Abandoning"},
         {Abandoning, {}, "Abandoning"},
         {Abandoning, {set(&ChangeFacts::counted), set(&ChangeFacts::drained)}, "Fencing"},
         {Abandoning, {set(&ChangeFacts::counted)}, "Idle Timeout"},
         {Abandoning, {after(2s)}, "Idle Timeout"},
         {Draining, {old_lost}, "Idle PrimaryLost"},
         {Draining, {target_lost}, "Idle TargetLost"},
         {Fencing, {failed}, "Reopening TaskFailed"},
         {Fencing, {after(8s)}, "Reopening Timeout"},
         {Fencing, {old_lost}, "Idle PrimaryLost"},
         {Following, {done}, "Cascading"},
         {Cascading, {done}, "Promoting"},
         {Cascading, {after(8s)}, "Reopening Timeout"},
         {Cascading, {old_lost}, "Idle PrimaryLost"},
         {Following, {done, target_lost}, "Reopening TargetLost"},
         {Following, {after(8s)}, "Reopening Timeout"},
         {Following, {done, old_lost}, "Idle PrimaryLost"},
         {Promoting, {old_lost}, "Promoting"},
         {Promoting, {done, old_lost}, "Verifying"},
         {Promoting, {failed, old_lost}, "Idle PrimaryLost"},
         {Promoting, {task(TaskState::Uncertain)}, "Reopening TaskFailed"},
         {Promoting, {after(5s)}, "Reopening Timeout"},
         {Verifying, {}, "Verifying"},
         {Verifying, {writable}, "Repointing fence0"},
         {Verifying, {writable, old_lost, after(5s)}, "Repointing fence0"},
         {Verifying, {writable, target_lost}, "Reopening TargetLost"}},
        [](ChangeStep step) { return command_at(ChangeKind::Switchover, step); });
}

TEST(ChangeMachine, a_switchover_has_time_left_after_a_late_drain) {
  Trial run = command_at(ChangeKind::Switchover, Draining);
  run.step(after(kLimits.switchover - 1ms));
  EXPECT_EQ(run.step(set(&ChangeFacts::drained)), "Fencing");
  EXPECT_EQ(run.step(after(4s)), "Fencing");
  EXPECT_EQ(run.step(after(1s)), "Reopening Timeout");
}

TEST(ChangeMachine, a_target_that_was_told_to_promote_is_fenced_when_the_switchover_is_undone) {
  Trial run = command_at(ChangeKind::Switchover, Promoting);
  run.step(after(5s));
  EXPECT_EQ(run.step(after(1h)), "Reopening Timeout");
  EXPECT_TRUE(run.state.holds_clients());
  EXPECT_EQ(Trial(run).step(set(&ChangeFacts::primary_lost)), "Idle fence1 PrimaryLost");
  EXPECT_EQ(run.step(task(TaskState::Failed)), "Idle fence1 Timeout");
  EXPECT_FALSE(run.state.holds_clients());
  EXPECT_TRUE(failure_reply({run.state, "", {}, 8s, true})
                  .starts_with("node 1 did not become the primary in time: node 0 stays the "
                               "primary. Node 1 is fenced"));

  run = command_at(ChangeKind::Switchover, Following);
  run.step(after(8s));
  EXPECT_EQ(run.step(task(TaskState::Done)), "Idle Timeout");
  EXPECT_EQ(failure_reply({run.state, "", {}, 8s, false}),
            "node 1 did not replay all WAL of node 0 within 8 s; the switchover is canceled");
}

TEST(ChangeMachine, a_switchover_without_its_own_timeout_abandons_nothing) {
  Trial run = command_at(ChangeKind::Switchover, Draining);
  ChangeLimits limits = kLimits;
  limits.abandons_readers = false;
  run.facts.now += limits.switchover;
  const ChangeState ended = advance(run.state, run.facts, limits).next;
  EXPECT_EQ(ended.step, Idle);
  EXPECT_EQ(failure_reply({ended, "", {3, {"one", "another"}}, 8s, false}),
            "3 clients had a transaction open on node 0 for longer than 8 s; the switchover is "
            "canceled. It waited for one; another; and 1 more");
}

TEST(ChangeMachine, a_target_that_is_known_to_be_unchanged_stays_attached) {
  Trial run = command_at(ChangeKind::Switchover, Promoting);
  run.step(task(TaskState::Failed));
  EXPECT_EQ(run.step(task(TaskState::Done)), "Idle TaskFailed");
}

TEST(ChangeMachine, the_choice_is_checked_again_after_the_members_have_agreed) {
  Trial run = failover_at(Agreeing);
  run.facts.needs_recheck = true;
  EXPECT_EQ(run.step(task(TaskState::Done)), "Rechecking");
  EXPECT_EQ(Trial(run).step(plan(Verdict::Wait)), "Rechecking");
  EXPECT_EQ(Trial(run).step(plan(Verdict::Nothing)), "Choosing fence0");
  EXPECT_EQ(Trial(run).step(plan(Verdict::Promote, 2)), "Choosing fence0");
  EXPECT_EQ(run.step(), "Promoting");
}

TEST(ChangeMachine, a_primary_returns_only_after_the_command_has_ended) {
  Trial run = failover_at(Promoting, Mandate::RunCommand);
  run.step(set(&ChangeFacts::unchanged));
  EXPECT_EQ(run.step(after(2s)), "Promoting");
  run.step(task(TaskState::Done));
  EXPECT_EQ(run.step(), "Verifying");
  EXPECT_EQ(run.step(after(1s)), "Idle release0");
}

TEST(ChangeMachine, the_floor_ends_with_its_outage) {
  Trial run = failover_at(Verifying);
  EXPECT_EQ(run.state.floor, 77U);
  run.step(primary_is(1));
  EXPECT_EQ(run.state.floor, 0U);
}

TEST(ChangeMachine, promotion) {
  check({{Checking, {task(TaskState::Failed)}, "Idle TaskFailed"},
         {Agreeing, {task(TaskState::Failed)}, "Idle TaskFailed"},
         {Agreeing, {task(TaskState::Done)}, "Fencing fence0"},
         {Promoting, {task(TaskState::Failed)}, "Idle release0 TaskFailed"},
         {Promoting, {task(TaskState::Uncertain)}, "Idle TaskFailed"},
         {Promoting, {set(&ChangeFacts::target_lost)}, "Idle TargetLost"},
         {Verifying, {after(9s)}, "Verifying"},
         {Verifying, {after(10s)}, "Idle Timeout"},
         {Verifying, {primary_is(1)}, "Repointing fence0"}},
        [](ChangeStep step) { return command_at(ChangeKind::Promotion, step); });
}

} // namespace
} // namespace weir::cluster
