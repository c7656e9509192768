#include "cluster/failover/change_machine.h"

#include <algorithm>
#include <span>
#include <utility>

#include "cluster/nodes/child_work.h"

namespace weir::cluster {
namespace {

using namespace std::chrono_literals;

constexpr Milliseconds kCheckLead = 1500ms; // Checking overlaps this much of the delay
constexpr Milliseconds kClearanceLife = 2s;
constexpr Milliseconds kObjectionLife = 5s;
constexpr Milliseconds kFirstRetry = 10s; // doubles with each failure, five times
constexpr Milliseconds kFailedCommandGrace = 10s;
constexpr Milliseconds kOtherChoice = 3s;
constexpr Milliseconds kSeenAfterPromote = 10s;
constexpr Milliseconds kLeastAfterDrain = 5s; // for the steps up to the promotion
constexpr Milliseconds kUnchangedFor = 1s;    // longer than a promotion can go unnoticed

void add_once(std::vector<int>& nodes, NodeId node) {
  if (node.known() && std::ranges::count(nodes, node.number()) == 0) nodes.push_back(node.number());
}

// Computes one transition.
class Machine {
  using enum ChangeStep;
  static constexpr ChangeStep kFailoverSteps[] = {Choosing, Agreeing, Promoting, Verifying};
  static constexpr ChangeStep kPromotionSteps[] = {Checking, Probing,   Agreeing,
                                                   Fencing,  Promoting, Verifying};
  static constexpr ChangeStep kSwitchoverSteps[] = {
      Checking, Probing, Agreeing, Draining, Fencing, Following, Cascading, Promoting, Verifying};

public:
  Machine(const ChangeState& state, const ChangeFacts& facts, const ChangeLimits& limits)
      : facts_(facts), limits_(limits), out_{state, {}, {}, false, {}} {}

  Transition run() && {
    if (state_.step == Idle) {
      watch_primary();
    } else if (state_.step == Repointing) {
      // If the new primary is lost at once, that is the next failover.
      if (facts_.task != TaskState::Running || facts_.primary != state_.primary) enter(Idle);
    } else if (state_.step == Reopening) {
      reopen();
    } else if (is(ChangeKind::Failover)) {
      fail_over();
    } else {
      run_command();
    }
    return std::move(out_);
  }

private:
  bool is(ChangeKind kind) const { return state_.kind == kind; }
  bool timed_out() const { return state_.deadline && facts_.now >= *state_.deadline; }
  bool may_act() const {
    return facts_.mandate == Mandate::Promote || facts_.mandate == Mandate::RunCommand;
  }
  void limit(Milliseconds time) {
    state_.deadline = time > 0ms ? std::optional(facts_.now + time) : std::nullopt;
  }

  void enter(ChangeStep step) {
    state_.step = step;
    if (step != Verifying) state_.since = facts_.now;
    // A switchover has its whole time again after the other members have drained.
    if (step == Probing || step == Draining) limit(limits_.switchover);
    if (step == Abandoning) limit(kAbandonTime);
    // A transaction that has ended just in time must not make the later steps fail.
    if (step == Fencing && is(ChangeKind::Switchover) && state_.deadline)
      state_.deadline =
          std::max(*state_.deadline, facts_.now + std::min(kLeastAfterDrain, limits_.switchover));
    if (step == Agreeing) limit(is(ChangeKind::Failover) ? limits_.promotion : 0ms);
    if (step == Promoting) {
      const bool by_command = is(ChangeKind::Failover) && facts_.mandate == Mandate::RunCommand;
      outage_.command_ran = outage_.command_ran || by_command;
      limit(by_command ? limits_.command : limits_.promotion);
    }
    if (step == Verifying && is(ChangeKind::Promotion)) limit(kSeenAfterPromote);
    const bool fences = step == Choosing || (step == Fencing && is(ChangeKind::Promotion));
    if (fences) out_.fence.push_back(state_.primary);
    out_.check_nodes = out_.check_nodes || step == Choosing || step == Verifying;
  }

  void enter_next_step() {
    std::span<const ChangeStep> steps = kFailoverSteps;
    if (is(ChangeKind::Promotion)) steps = kPromotionSteps;
    if (is(ChangeKind::Switchover)) steps = kSwitchoverSteps;
    enter(*std::ranges::upper_bound(steps, state_.step));
  }

  // `node` is the primary, by this machine's doing or not.
  void adopt(NodeId node) {
    for (const int contender : outage_.contenders) {
      if (contender != node.number()) out_.fence.emplace_back(contender);
    }
    outage_ = {};
    state_.floor = 0;
    if (node != state_.primary) state_.replaced = std::exchange(state_.primary, node);
    state_.target = {};
  }

  // ---- Failover

  void watch_primary() {
    if (facts_.primary.known()) return adopt(facts_.primary);
    if (!may_act()) return;
    if (!state_.primary.known()) {
      if (facts_.all_checked && !facts_.plan.reason.empty())
        out_.message = "no standby is promoted: " + facts_.plan.reason;
      return;
    }
    if (!facts_.primary_lost) {
      outage_.down_since.reset();
      outage_.checked_until = {};
      return outage_.objection.clear();
    }
    if (!outage_.down_since) {
      outage_.down_since = facts_.now;
      out_.check_nodes = true;
    }
    if (facts_.all_down) outage_.all_down_at = facts_.now;
    if (outage_.command_ran || facts_.now < outage_.retry_at) return;
    // After a power cut or a package upgrade, the servers return one by one and in any order.
    const bool awaits_others =
        outage_.all_down_at && facts_.now < *outage_.all_down_at + limits_.site_recovery;
    if (awaits_others && facts_.plan.verdict == FailoverPlan::Verdict::Promote)
      return explain("all servers were down; waiting up to promote_startup_delay for the primary");
    start_failover(*outage_.down_since + limits_.delay);
  }

  void start_failover(Monotonic due) {
    outage_.excluded.clear();
    state_.kind = ChangeKind::Failover;
    const bool has_candidate = facts_.plan.verdict == FailoverPlan::Verdict::Promote;
    const bool checked = facts_.now < outage_.checked_until;
    if (has_candidate && !checked && facts_.now >= due - kCheckLead) return enter(Checking);
    if (facts_.now < due) return;
    if (has_candidate && outage_.objection.empty()) return enter(Choosing);
    explain(has_candidate ? outage_.objection : facts_.plan.reason);
  }

  void fail_over() {
    if (state_.step == Checking) return finish_check();
    // Only a health check counts, whatever a command or pg_promote() has reported.
    if (facts_.primary.known()) {
      adopt(facts_.primary);
      return enter(Repointing);
    }
    if (facts_.mandate == Mandate::Elsewhere) return yield_to_leader();
    if (state_.step == Choosing) return choose();
    if (state_.step == Rechecking) return recheck();
    if (state_.step == Agreeing && facts_.target_lost) return await_target();
    const bool was_told = facts_.task == TaskState::Done || facts_.task == TaskState::Uncertain;
    if (was_told && state_.step == Agreeing && facts_.needs_recheck) return enter(Rechecking);
    if (was_told && state_.step != Verifying) return enter_next_step();
    out_.check_nodes = true;
    outage_.command_ran ? await_command() : await_target();
  }

  // The failover starts from Idle, where the delay and the primary are considered again.
  void finish_check() {
    const bool still_needed = may_act() && facts_.primary_lost && !facts_.primary.known();
    if (!still_needed) return enter(Idle);
    if (facts_.task == TaskState::Running) return;
    outage_.objection = facts_.task_error;
    outage_.checked_until =
        facts_.now + (outage_.objection.empty() ? kClearanceLife : kObjectionLife);
    enter(Idle);
  }

  void choose() {
    if (!facts_.primary_lost) return give_up("it responds again");
    if (facts_.plan.verdict == FailoverPlan::Verdict::Nothing) return give_up(facts_.plan.reason);
    out_.check_nodes = facts_.plan.verdict == FailoverPlan::Verdict::Wait;
    if (out_.check_nodes) return;
    state_.target = NodeId(facts_.plan.candidate);
    state_.floor = std::max(state_.floor, facts_.candidate_lsn);
    out_.message = fmt::format(
        "{} node {} to replace node {}: {}",
        facts_.mandate == Mandate::RunCommand ? "running the failover command with" : "promoting",
        state_.target, state_.primary, facts_.plan.reason);
    enter_next_step();
  }

  void recheck() {
    out_.check_nodes = true;
    if (facts_.plan.candidate == state_.target.number()) return enter_next_step();
    if (facts_.plan.verdict != FailoverPlan::Verdict::Wait || !facts_.primary_lost) enter(Choosing);
  }

  void await_command() {
    if (state_.step != Verifying || !facts_.unchanged) {
      outage_.unchanged_since.reset();
    } else if (!outage_.unchanged_since) {
      outage_.unchanged_since = facts_.now;
    } else if (facts_.now - *outage_.unchanged_since >= kUnchangedFor) {
      return give_up("the failover command has promoted nothing, and the primary is back");
    }
    // The command may have chosen another standby, which needs a moment to become writable.
    const bool has_ended = state_.step == Verifying && facts_.now - state_.since >= kOtherChoice;
    if (has_ended && facts_.target_lost) {
      outage_.command_ran = false;
      return await_target();
    }
    const bool failed =
        facts_.task == TaskState::Uncertain && facts_.now - state_.since >= kFailedCommandGrace;
    if (failed || timed_out())
      give_up("the failover command has run, but no server has become writable, and the "
              "command is not repeated. Run PROMOTE NODE, or start the old primary");
  }

  void await_target() {
    const bool refused = facts_.task == TaskState::Failed;
    const bool was_told = state_.step != Agreeing && (!refused || state_.is_overdue());
    if (was_told && !facts_.target_lost) return await_promotion();
    if (!refused && !facts_.target_lost && !timed_out()) return;
    add_once(outage_.excluded, state_.target);
    if (was_told) {
      // It may become writable after another standby has been promoted.
      add_once(outage_.contenders, state_.target);
      out_.fence.push_back(state_.target);
    }
    if (!refused)
      out_.message = fmt::format("promotion of node {} failed: {}", state_.target,
                                 facts_.target_lost ? "the node is down"
                                                    : "the members did not agree in time");
    enter(Choosing);
  }

  // Promoting another standby could leave two primaries. The request is repeated instead, because
  // the server may never have received it.
  void await_promotion() {
    if (!timed_out()) return;
    add_once(outage_.contenders, state_.target);
    out_.message = overdue_promotion_text(state_.target);
    enter(state_.step == Promoting ? Verifying : Promoting);
  }

  // Nothing was written since the loss, so the first contender that returns may be the primary.
  void give_up(const std::string& reason) {
    add_once(outage_.contenders, state_.primary);
    for (const int node : outage_.contenders) out_.release.emplace_back(node);
    outage_.retry_at = facts_.now + kFirstRetry * (1 << std::min(outage_.failures++, 5));
    state_.target = {};
    explain(reason);
    enter(Idle);
  }

  void yield_to_leader() {
    outage_.excluded.clear();
    outage_.contenders.clear();
    outage_.command_ran = false;
    state_.target = {};
    out_.message = fmt::format(
        "this member is no longer the leader; the new leader handles the failure of node {}",
        state_.primary);
    enter(Idle);
  }

  void explain(const std::string& reason) {
    if (!reason.empty())
      out_.message =
          fmt::format("no standby is promoted to replace node {}: {}", state_.primary, reason);
  }

  // ---- PROMOTE and SWITCHOVER

  void run_command() {
    const ChangeFailure failure = command_failure();
    if (failure == ChangeFailure::Timeout && state_.step == Draining && limits_.abandons_readers)
      return enter(Abandoning);
    // Until the promotion everything can be undone. After it, success outweighs a failure.
    const bool can_undo = state_.step < Promoting;
    if (failure != ChangeFailure::None && (can_undo || !step_is_done())) return abort(failure);
    out_.check_nodes = state_.step == Verifying;
    if (!step_is_done()) return;
    if (state_.step != Verifying) return enter_next_step();
    out_.fence.push_back(state_.primary);
    adopt(state_.target);
    enter(Repointing);
  }

  bool step_is_done() const {
    if (state_.step == Draining || state_.step == Abandoning) return facts_.drained;
    if (state_.step != Verifying) return facts_.task == TaskState::Done;
    // In a switchover the old primary keeps its place in the node table until it is fenced.
    return is(ChangeKind::Switchover) ? facts_.target_writable && !facts_.target_lost
                                      : facts_.primary == state_.target;
  }

  ChangeFailure command_failure() const {
    const bool task_failed =
        facts_.task == TaskState::Failed || facts_.task == TaskState::Uncertain;
    const bool uses_servers = state_.step != Checking && state_.step != Agreeing;
    const bool needs_primary =
        is(ChangeKind::Switchover) && uses_servers && state_.step < Promoting;
    if (needs_primary && facts_.primary_lost) return ChangeFailure::PrimaryLost;
    if (uses_servers && facts_.target_lost) return ChangeFailure::TargetLost;
    if (task_failed) return ChangeFailure::TaskFailed;
    const bool has_writers = state_.step == Abandoning && facts_.counted && !facts_.drained;
    return timed_out() || has_writers ? ChangeFailure::Timeout : ChangeFailure::None;
  }

  void abort(ChangeFailure failure) {
    state_.failure = failure;
    state_.failed_step = state_.step;
    state_.target_in_doubt = state_.step >= Promoting && facts_.task != TaskState::Failed;
    if (is(ChangeKind::Promotion)) {
      const bool unchanged =
          state_.step == Fencing || (state_.step == Promoting && facts_.task == TaskState::Failed);
      if (unchanged) out_.release.push_back(state_.primary);
      if (state_.target_in_doubt) add_once(outage_.contenders, state_.target);
      return enter(Idle);
    }
    if (state_.step < Fencing) return enter(Idle);
    if (!facts_.primary_lost) return enter(Reopening);
    state_.failure = ChangeFailure::PrimaryLost; // a failover follows, and may choose the target
    enter(Idle);
  }

  // There is no time limit, because clients need the old primary.
  void reopen() {
    if (facts_.primary_lost) state_.failure = ChangeFailure::PrimaryLost;
    if (facts_.task == TaskState::Running && !facts_.primary_lost) return;
    // A target that was told to promote may have a timeline of its own.
    if (state_.target_in_doubt) out_.fence.push_back(state_.target);
    enter(Idle);
  }

  const ChangeFacts& facts_;
  const ChangeLimits& limits_;
  Transition out_;
  ChangeState& state_ = out_.next;
  Outage& outage_ = state_.outage;
};

} // namespace

bool ChangeState::runs_command() const {
  return kind != ChangeKind::Failover && step != ChangeStep::Idle && step != ChangeStep::Repointing;
}

bool ChangeState::holds_clients() const {
  return kind == ChangeKind::Switchover && step >= ChangeStep::Draining &&
         step != ChangeStep::Repointing;
}

bool ChangeState::is_overdue() const {
  const bool promotes = step == ChangeStep::Promoting || step == ChangeStep::Verifying;
  return promotes && std::ranges::count(outage.contenders, target.number()) > 0;
}

std::string overdue_promotion_text(NodeId target) {
  return fmt::format("node {} has not become the primary within promote_timeout, and may still do "
                     "so. To have another standby promoted, stop that server",
                     target);
}

bool ChangeState::is_free() const {
  return step == ChangeStep::Idle || (step == ChangeStep::Checking && kind == ChangeKind::Failover);
}

Transition advance(const ChangeState& state, const ChangeFacts& facts, const ChangeLimits& limits) {
  return Machine(state, facts, limits).run();
}

ChangeState begin_command(ChangeState state, ChangeKind kind, NodeId primary, NodeId target) {
  state.step = ChangeStep::Checking;
  state.kind = kind;
  state.primary = primary;
  state.target = target;
  state.deadline.reset();
  state.failure = ChangeFailure::None;
  return state;
}

} // namespace weir::cluster
