#include "cluster/failover_step.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

namespace weir::cluster {
namespace {

using State = FailoverState;
using Kind = FailoverAction::Kind;
using Verdict = FailoverPlan::Verdict;

constexpr FailoverTimes kTimes{1000, 5000};

std::string told(const FailoverStep& step) {
  std::string out = enum_name(step.next.state).data();
  for (const FailoverAction& action : step.actions) {
    const char* const names[] = {"look", "fence", "release", "promote", "repoint"};
    out += std::string(" ") + names[static_cast<std::size_t>(action.kind)];
    if (action.node >= 0) out += std::to_string(action.node);
  }
  return out;
}

// A cluster whose primary, node 0, was lost at 10 s; node 1 is the best standby.
FailoverWorld lost(std::int64_t now_ms) {
  FailoverWorld world;
  world.now_ms = now_ms;
  world.lost_is_down = true;
  world.plan = {Verdict::Promote, 1, "because"};
  world.candidate_lsn = 77;
  world.may_act = true;
  return world;
}

FailoverMemory in(State state) {
  FailoverMemory memory;
  memory.state = state;
  memory.lost = 0;
  memory.since_ms = 12000;
  memory.down_since_ms = 10000;
  if (state == State::Promoting || state == State::Verifying) memory.candidate = 1;
  return memory;
}

struct Row {
  const char* what;
  FailoverMemory memory;
  std::function<void(FailoverWorld&)> change; // of lost(12500)
  const char* told;
};

TEST(FailoverStep, every_state) {
  const auto nothing = [](FailoverWorld&) {};
  FailoverMemory tried = in(State::Idle);
  tried.given_up_ms = 12000;
  FailoverMemory tried_long_ago = in(State::Idle);
  tried_long_ago.given_up_ms = 2500;
  tried_long_ago.excluded = {1};
  FailoverMemory tried_often = tried_long_ago;
  tried_often.failures = 2;
  FailoverMemory commanded = in(State::Promoting);
  commanded.commanded = true;
  FailoverMemory command_failed = in(State::Idle);
  command_failed.commanded = true;
  FailoverMemory second = in(State::Fencing);
  second.contenders = second.excluded = {1};
  FailoverMemory crowned = in(State::Repointing);
  crowned.lost = 1;
  for (const Row& row : {
           Row{"idle, all is well", in(State::Idle), [](FailoverWorld& w) { w.primary = 0; },
               "Idle"},
           Row{"idle, there never was a primary", {}, nothing, "Idle"},
           Row{"idle, it is in doubt", in(State::Idle),
               [](FailoverWorld& w) { w.lost_is_down = false; }, "Idle"},
           Row{"idle, it is down", in(State::Idle), nothing, "Fencing fence0 look"},
           Row{"... not for long", in(State::Idle), [](FailoverWorld& w) { w.now_ms = 10999; },
               "Idle"},
           Row{"... others look after that", in(State::Idle),
               [](FailoverWorld& w) { w.may_act = false; }, "Idle"},
           Row{"... and nobody can take its place", in(State::Idle),
               [](FailoverWorld& w) {
                 w.plan = {Verdict::Nothing, -1, "x"};
               },
               "Idle"},
           Row{"... and it was tried just now", tried, nothing, "Idle"},
           Row{"... and in vain again and again", tried_often, nothing, "Idle"},
           Row{"... and it was tried before", tried_long_ago, nothing, "Fencing fence0 look"},
           Row{"... and the command had its turn", command_failed, nothing, "Idle"},
           Row{"fencing, positions are not known", in(State::Fencing),
               [](FailoverWorld& w) {
                 w.plan = {Verdict::Wait, -1, "x"};
               },
               "Fencing look"},
           Row{"fencing, they are", in(State::Fencing), nothing, "Promoting promote1"},
           Row{"fencing, nobody is left", in(State::Fencing),
               [](FailoverWorld& w) {
                 w.plan = {Verdict::Nothing, -1, "x"};
               },
               "Idle release0"},
           Row{"fencing, it is back", in(State::Fencing),
               [](FailoverWorld& w) { w.lost_is_down = false; }, "Idle release0"},
           Row{"fencing, somebody else promoted one", in(State::Fencing),
               [](FailoverWorld& w) { w.primary = 2; }, "Repointing repoint2"},
           Row{"promoting", in(State::Promoting),
               [](FailoverWorld& w) { w.attempt = Attempt::Running; }, "Promoting look"},
           Row{"promoting, it says it is done", in(State::Promoting),
               [](FailoverWorld& w) { w.attempt = Attempt::Done; }, "Verifying look"},
           Row{"promoting, it did not answer", in(State::Promoting),
               [](FailoverWorld& w) { w.attempt = Attempt::Failed; }, "Verifying look"},
           Row{"promoting, it may not", in(State::Promoting),
               [](FailoverWorld& w) { w.attempt = Attempt::Refused; }, "Fencing"},
           Row{"promoting, the candidate dies", in(State::Promoting),
               [](FailoverWorld& w) { w.candidate_is_down = true; }, "Fencing fence1 look"},
           Row{"promoting, it takes too long", in(State::Promoting),
               [](FailoverWorld& w) { w.now_ms = 17000; }, "Fencing fence1 look"},
           Row{"promoting, seen writable", in(State::Promoting),
               [](FailoverWorld& w) { w.primary = 1; }, "Repointing repoint1"},
           Row{"verifying", in(State::Verifying), nothing, "Verifying look"},
           Row{"verifying, seen writable", in(State::Verifying),
               [](FailoverWorld& w) { w.primary = 1; }, "Repointing repoint1"},
           Row{"verifying, the candidate dies", in(State::Verifying),
               [](FailoverWorld& w) { w.candidate_is_down = true; }, "Fencing fence1 look"},
           Row{"verifying, it lied", in(State::Verifying),
               [](FailoverWorld& w) { w.now_ms = 17000; }, "Fencing fence1 look"},
           Row{"a command works", commanded, [](FailoverWorld& w) { w.attempt = Attempt::Running; },
               "Promoting look"},
           Row{"a command has promoted another than it was told to", commanded,
               [](FailoverWorld& w) { w.primary = 2; }, "Repointing repoint2"},
           Row{"a command takes too long", commanded, [](FailoverWorld& w) { w.now_ms = 17000; },
               "Idle release0"},
           Row{"the second one is promoted", second, [](FailoverWorld& w) { w.plan.candidate = 2; },
               "Promoting promote2"},
           Row{"both are gone: who comes back first goes on", second,
               [](FailoverWorld& w) {
                 w.plan = {Verdict::Nothing, -1, "x"};
               },
               "Idle release1 release0"},
           Row{"fencing, another pgweir leads now", in(State::Fencing),
               [](FailoverWorld& w) { w.others_act = true; }, "Idle"},
           Row{"promoting, another pgweir leads now", in(State::Promoting),
               [](FailoverWorld& w) { w.others_act = true; }, "Idle"},
           Row{"re-pointing, another pgweir leads now", crowned,
               [](FailoverWorld& w) { w.primary = 1, w.repointing = true, w.others_act = true; },
               "Repointing"},
           Row{"re-pointing", crowned, [](FailoverWorld& w) { w.primary = 1, w.repointing = true; },
               "Repointing"},
           Row{"re-pointing is over", crowned, [](FailoverWorld& w) { w.primary = 1; }, "Idle"},
           Row{"re-pointing, and the new one is lost", crowned,
               [](FailoverWorld& w) { w.repointing = true; }, "Idle"},
       }) {
    FailoverWorld world = lost(12500);
    row.change(world);
    EXPECT_EQ(told(step(row.memory, world, kTimes)), row.told) << row.what;
  }
}

TEST(FailoverStep, who_may_have_been_promoted_is_kept_out_when_another_is_the_primary) {
  FailoverMemory memory = in(State::Idle);
  memory.contenders = {0, 1};
  FailoverWorld world = lost(20000);
  world.primary = 0;
  const FailoverStep next = step(memory, world, kTimes);
  EXPECT_EQ(told(next), "Idle fence1");
  EXPECT_TRUE(next.next.contenders.empty());
}

// What hangs on the first candidate is remembered beyond its end.
TEST(FailoverStep, the_floor) {
  FailoverStep next = step(in(State::Fencing), lost(12500), kTimes);
  EXPECT_EQ(next.next.floor, 77U);
  FailoverWorld world = lost(13000);
  world.primary = 1;
  next = step(next.next, world, kTimes);
  EXPECT_EQ(next.next.floor, 77U);
  EXPECT_EQ(next.next.lost, 1);
}

} // namespace
} // namespace weir::cluster
