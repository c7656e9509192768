#include "cluster/failover_step.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace weir::cluster {
namespace {

using Kind = FailoverAction::Kind;
using Verdict = FailoverPlan::Verdict;

void add(std::vector<int>& list, int node) {
  if (node >= 0 && std::find(list.begin(), list.end(), node) == list.end()) list.push_back(node);
}

void enter(FailoverStep& step, FailoverState state, const FailoverWorld& world) {
  step.next.state = state;
  step.next.since_ms = world.now_ms;
}

// There is a primary: by this machine's doing or by somebody else's.
void crowned(FailoverStep& step, const FailoverWorld& world) {
  FailoverMemory& next = step.next;
  for (const int node : next.contenders) {
    if (node != world.primary) step.actions.push_back({Kind::Fence, node});
  }
  next.contenders.clear();
  next.excluded.clear();
  next.lost = world.primary;
  next.candidate = -1;
  next.down_since_ms = next.given_up_ms = 0;
  next.commanded = false;
  next.failures = 0;
}

// Nobody can be promoted now. Whoever comes back first may go on: nothing was written anywhere
// since.
void give_up(FailoverStep& step, const FailoverWorld& world, const std::string& reason) {
  FailoverMemory& next = step.next;
  add(next.contenders, next.lost);
  for (const int node : next.contenders) step.actions.push_back({Kind::Release, node});
  next.candidate = -1;
  next.given_up_ms = world.now_ms;
  ++next.failures;
  enter(step, FailoverState::Idle, world);
  step.say = fmt::format("nothing is promoted in place of node {}: {}", next.lost, reason);
}

void idle(FailoverStep& step, const FailoverWorld& world, const FailoverTimes& times) {
  FailoverMemory& next = step.next;
  if (world.primary >= 0) return crowned(step, world);
  if (!world.may_act) return;
  if (next.lost < 0) {
    if (world.all_checked && !world.plan.reason.empty())
      step.say = "nothing is promoted: " + world.plan.reason;
    return;
  }
  if (!world.lost_is_down) {
    next.down_since_ms = 0;
    return;
  }
  if (next.down_since_ms == 0) {
    next.down_since_ms = world.now_ms;
    step.actions.push_back({Kind::Look});
  }
  if (world.now_ms - next.down_since_ms < times.delay_ms) return;
  if (next.commanded ||
      (next.given_up_ms != 0 &&
       world.now_ms - next.given_up_ms < kFailoverRetryMs << std::clamp(next.failures - 1, 0, 5)))
    return;
  next.excluded.clear();
  if (world.plan.verdict != Verdict::Promote) {
    if (!world.plan.reason.empty())
      step.say =
          fmt::format("nothing is promoted in place of node {}: {}", next.lost, world.plan.reason);
    return;
  }
  enter(step, FailoverState::Fencing, world);
  step.actions.push_back({Kind::Fence, next.lost});
  step.actions.push_back({Kind::Look});
}

void fencing(FailoverStep& step, const FailoverWorld& world) {
  FailoverMemory& next = step.next;
  if (!world.lost_is_down) return give_up(step, world, "it is back");
  switch (world.plan.verdict) {
  case Verdict::Wait: step.actions.push_back({Kind::Look}); return;
  case Verdict::Nothing: return give_up(step, world, world.plan.reason);
  case Verdict::Promote: break;
  }
  next.candidate = world.plan.candidate;
  next.floor = std::max(next.floor, world.candidate_lsn);
  next.commanded = world.by_command;
  enter(step, FailoverState::Promoting, world);
  step.actions.push_back({Kind::Promote, next.candidate});
  step.say =
      fmt::format("{} node {} in place of node {}: {}",
                  world.by_command ? "trying the failover command with" : "trying to promote",
                  next.candidate, next.lost, world.plan.reason);
}

// The candidate was told, and is not the primary yet.
void waiting(FailoverStep& step, const FailoverWorld& world, const FailoverTimes& times) {
  FailoverMemory& next = step.next;
  const int candidate = next.candidate;
  const bool late = times.promote_ms > 0 && world.now_ms - next.since_ms >= times.promote_ms;
  if (next.commanded) {
    const bool failed = world.attempt == Attempt::Refused || world.attempt == Attempt::Failed;
    if (late || (failed && world.now_ms - next.since_ms >= kFailoverRetryMs)) {
      return give_up(
          step, world,
          "the command for that was run, and no server has become writable. It is not run again: promote one yourself (SELECT pg_promote()), or start the old primary");
    }
    step.actions.push_back({Kind::Look});
    return;
  }
  if (world.attempt == Attempt::Refused) {
    add(next.excluded, candidate);
    enter(step, FailoverState::Fencing, world);
    return;
  }
  if (!world.candidate_is_down && !late) {
    step.actions.push_back({Kind::Look});
    return;
  }
  // It may come back writable when another has taken its place.
  add(next.excluded, candidate);
  add(next.contenders, candidate);
  step.actions.push_back({Kind::Fence, candidate});
  step.actions.push_back({Kind::Look});
  enter(step, FailoverState::Fencing, world);
  step.say =
      fmt::format("node {} was to be promoted, and {}", candidate,
                  world.candidate_is_down ? "is down now" : "has not become writable in time");
}

} // namespace

FailoverStep step(const FailoverMemory& now, const FailoverWorld& world,
                  const FailoverTimes& times) {
  FailoverStep step{now, {}, {}};
  if (now.state != FailoverState::Idle && now.state != FailoverState::Repointing &&
      world.primary >= 0) {
    const int lost = now.lost;
    crowned(step, world);
    enter(step, FailoverState::Repointing, world);
    step.actions.push_back({Kind::Repoint, world.primary});
    step.say =
        fmt::format("node {} has taken the place of node {} as the primary", world.primary, lost);
    return step;
  }
  if (now.state != FailoverState::Idle && now.state != FailoverState::Repointing &&
      world.others_act) {
    step.next.candidate = -1;
    step.next.excluded.clear();
    step.next.contenders.clear();
    step.next.commanded = false;
    enter(step, FailoverState::Idle, world);
    step.say = fmt::format("another pgweir looks after the loss of node {} now", now.lost);
    return step;
  }
  switch (now.state) {
  case FailoverState::Idle: idle(step, world, times); break;
  case FailoverState::Fencing: fencing(step, world); break;
  case FailoverState::Promoting:
    // neither is believed
    if (world.attempt == Attempt::Done || world.attempt == Attempt::Failed) {
      step.next.state = FailoverState::Verifying; // the time runs on
      step.actions.push_back({Kind::Look});
      break;
    }
    waiting(step, world, times);
    break;
  case FailoverState::Verifying: waiting(step, world, times); break;
  case FailoverState::Repointing:
    // The new primary may be lost at once: that is the next failover.
    if (!world.repointing || world.primary != now.lost) enter(step, FailoverState::Idle, world);
    break;
  }
  return step;
}

} // namespace weir::cluster
