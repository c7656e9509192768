#include "cluster/failover/primary_change.h"

#include <fmt/ranges.h>

#include <unistd.h>

#include <utility>

#include "cluster/failover/change_reply.h"
#include "cluster/nodes/node_decision.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

using shmem::NodeAction;
using std::chrono::seconds;

constexpr seconds kAgreementLimit{10};
constexpr seconds kPositionsKnown{2}; // after promote_delay

Mandate mandate_of(const ClusterContext& cluster) {
  if (!cluster.coordinator->leads() && !cluster.can_fence_peer()) return Mandate::Elsewhere;
  const shmem::FailoverMode mode = cluster.failover_mode();
  if (mode == shmem::FailoverMode::Command) return Mandate::RunCommand;
  return mode == shmem::FailoverMode::Armed ? Mandate::Promote : Mandate::Off;
}

std::string no_predecessor_text(const shmem::NodeView& view) {
  for (int id = 0; view.primary < 0 && id < view.count; ++id) {
    if (is_writable(view, id))
      return fmt::format("node {} is still writable: stop its server first", id);
  }
  return "no primary is down: see SHOW POOL_NODES";
}

} // namespace

void PrimaryChange::restore() {
  stored_ = cluster_.stored.primary();
  for (int id = 0; stored_ && id < cluster_.view().count; ++id) {
    if (server_name(cluster_.view().at(id)) == stored_->server) state_.primary = NodeId(id);
  }
}

void PrimaryChange::run(const shmem::NodeRequest& request, const Answer& answer) {
  if (const std::string why = objection_to(request); !why.empty()) {
    log::info("could not {}: {}", request_text(request), why);
    return answer(shmem::refusal(why));
  }
  const shmem::NodeView& view = cluster_.view();
  const bool planned = request.action == NodeAction::PromoteAndSwitchover;
  const NodeId primary(planned ? view.primary : lost_primary(view, state_.primary.number()));
  command_ = {request, answer, state_.primary};
  state_ = begin_command(state_, planned ? ChangeKind::Switchover : ChangeKind::Promotion, primary,
                         NodeId(request.node));
  start_task();
}

std::string PrimaryChange::objection_to(const shmem::NodeRequest& request) const {
  const Coordinator& members = *cluster_.coordinator;
  if (state_.step == ChangeStep::Repointing)
    return "another change of the primary is in progress: the "
           "standbys are being pointed to the new primary";
  if (!state_.is_free()) return "another change of the primary is in progress";
  if (!config::knows_roles(cluster_.config())) return "sr_check_user is not set";
  if (members.alone() && cluster_.view().primary >= 0 && !has_stalled_primary(cluster_.view()))
    return "the other member of the pair is absent";
  if (members.alone() && request.action != NodeAction::ForcePromoteStandby)
    return fmt::format("the other member of the pair is absent and may still use the old primary. "
                       "If the primary is down, make sure that member is off and run PROMOTE NODE "
                       "{} FORCE",
                       request.node);
  if (!members.alone() && !members.leads()) return "etcd has no quorum";
  const shmem::Observation target = cluster_.nodes.observations().at(NodeId(request.node).index());
  // The operator who names a standby may have paused it, so only a known obstacle counts.
  if (request.action == NodeAction::PromoteStandby && target.replication.has_low_parameter)
    return fmt::format("node {} {}. A promotion could shut it down; FORCE overrides this check",
                       request.node, target.replication.replay_obstacle.view());
  for (const int other : state_.outage.contenders) {
    const bool may_finish = other != request.node && cluster_.view().has(other) &&
                            cluster_.view().at(other).usable() &&
                            cluster_.view().at(other).role == shmem::NodeRole::Standby;
    if (may_finish && request.action == NodeAction::PromoteStandby)
      return fmt::format("the promotion of node {} may still finish. Promote that node again, or "
                         "stop its server first",
                         other);
  }
  const bool has_predecessor = request.action == NodeAction::PromoteAndSwitchover ||
                               lost_primary(cluster_.view(), state_.primary.number()) >= 0;
  return has_predecessor ? "" : no_predecessor_text(cluster_.view());
}

void PrimaryChange::update() {
  // From now on, a primary that has never answered is one with a new address.
  if (cluster_.view().primary >= 0) {
    stored_.reset();
    logged_.clear();
  }
  fork_.update();
  if (cluster_.view().primary >= 0 && state_.step == ChangeStep::Idle) fork_.cancel();
  if (state_.step == ChangeStep::Repointing) confirm();
  const bool needs_proof = state_.step == ChangeStep::Probing || state_.step == ChangeStep::Fencing;
  if (needs_proof && state_.kind == ChangeKind::Promotion) require_proof();
  ChangeStep before = ChangeStep::Idle;
  do {
    before = state_.step;
    apply(advance(state_, facts(), limits()));
  } while (state_.step != before);
  unblocker_.update(state_);
  if (std::string objection = unblocker_.objection(state_); !objection.empty())
    task_end()(TaskState::Failed, std::move(objection));
}

std::string PrimaryChange::promotion_obstacle() const {
  if (const std::string session = unblocker_.obstacle(state_.target.number()); !session.empty())
    return fmt::format("the replay of node {} waits for {}", state_.target, session);
  return state_.is_overdue() ? overdue_promotion_text(state_.target) : "";
}

void PrimaryChange::watch_clients(SwitchoverWait::Clients clients) {
  wait_ = std::make_unique<SwitchoverWait>(cluster_, state_.primary, clients, task_verdict());
}

shmem::Successor PrimaryChange::successor() const {
  using enum ChangeStep;
  if (state_.step >= Agreeing && state_.step <= Verifying)
    return {state_.target.number(), state_.step >= Promoting};
  // The other members do not learn when the leader sends the request.
  const int candidate = cluster_.view().primary < 0 ? cluster_.coordinator->open_change().node : -1;
  return {candidate, candidate >= 0};
}

bool PrimaryChange::needs_polling() const {
  const auto& down_since = state_.outage.down_since;
  const Milliseconds delay(cluster_.config().promote_delay);
  return state_.step != ChangeStep::Idle ||
         (down_since && monotonic_now() < *down_since + delay + kPositionsKnown);
}

FailoverPlan PrimaryChange::plan() const {
  const Outage& outage = state_.outage;
  // Standbys that this pgweir or an earlier leader has told to promote, the last one first.
  std::vector<int> told(outage.contenders.rbegin(), outage.contenders.rend());
  const NodeProposal open = cluster_.coordinator->open_change();
  if (open.node >= 0 && open.other == state_.primary.number()) told.insert(told.begin(), open.node);
  // The choice needs positions from after the fence. Before it, any since the loss will do.
  const bool chooses = state_.step == ChangeStep::Choosing || state_.step == ChangeStep::Rechecking;
  const Monotonic fresh_since = chooses ? state_.since : outage.down_since.value_or(Monotonic{});
  // Between two attempts the old primary is not fenced, and may have committed.
  std::vector<int> failed = outage.contenders;
  std::erase_if(failed, [&](int node) { return std::ranges::count(outage.excluded, node) == 0; });
  return plan_failover(cluster_.view(), cluster_.nodes.observations(),
                       {state_.primary.number(), monotonic_milliseconds(fresh_since), state_.floor,
                        outage.excluded, told, stored_, stored_lsn(), failed},
                       cluster_.failover_policy());
}

// The health checks start at 0 with pgweir, and learn nothing while no standby streams.
std::uint64_t PrimaryChange::stored_lsn() const {
  const std::optional<LastPrimary>& last = cluster_.stored.primary();
  const NodeId node = state_.primary;
  if (!last || !cluster_.view().has(node.number())) return 0;
  const std::uint32_t timeline = cluster_.nodes.observations().at(node.index()).timeline;
  const bool is_same = last->server == server_name(cluster_.view().at(node.number())) &&
                       (timeline == 0 || timeline == last->timeline);
  return is_same ? last->confirmed_lsn : 0;
}

// A failover needs the verdict. A switchover holds clients, so it reacts to the first evidence.
bool PrimaryChange::is_lost(NodeId node) const {
  // A reload may have removed it.
  if (!cluster_.view().has(node.number()))
    return node.known() && (node == state_.target || state_.runs_command());
  if (state_.kind != ChangeKind::Switchover || !state_.runs_command())
    return cluster_.view().at(node.number()).status == shmem::NodeStatus::Down;
  const shmem::Observation seen = cluster_.nodes.observations().at(node.index());
  return seen.belief == shmem::Belief::Down ||
         (seen.belief == shmem::Belief::Doubtful && seen.gone);
}

ChangeFacts PrimaryChange::facts() const {
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const auto seen_of = [&seen](NodeId node) {
    return node.known() && node.index() < seen.size() ? seen[node.index()] : shmem::Observation{};
  };
  const shmem::Observation target = seen_of(state_.target);
  ChangeFacts facts;
  facts.now = monotonic_now();
  facts.primary = NodeId(cluster_.view().primary);
  facts.all_checked = all_checked(cluster_.view());
  // A standby that is only slow must not delay the failover.
  facts.all_down = std::ranges::all_of(seen, [](const shmem::Observation& one) {
    return one.port == 0 || one.gone || one.belief == shmem::Belief::Down;
  });
  facts.primary_lost = is_lost(state_.primary);
  facts.target_lost = is_lost(state_.target);
  facts.target_writable = target.belief == shmem::Belief::Up && target.in_recovery == 0;
  facts.counted = all_children_counted(cluster_.host.mapping, cluster_.view().epoch);
  facts.drained = all_children_are_quiet(cluster_.host.mapping, held_epoch_);
  facts.unchanged =
      is_unchanged(cluster_.view(), seen, state_.target.number(), state_.primary.number());
  facts.needs_recheck =
      cluster_.coordinator->has_members() && cluster_.synchronous_mode() != SynchronousMode::Off;
  facts.task = task_;
  facts.task_error = task_error_;
  facts.mandate = mandate_of(cluster_);
  facts.plan = plan();
  facts.candidate_lsn = seen_of(NodeId(facts.plan.candidate)).lsn;
  return facts;
}

ChangeLimits PrimaryChange::limits() const {
  const config::Config& config = cluster_.config();
  const bool unseen_since_start =
      stored_ && cluster_.view().has(state_.primary.number()) &&
      cluster_.nodes.observations().at(state_.primary.index()).asked_at_ms == 0;
  return {.delay = unseen_since_start ? seconds(config.promote_startup_delay)
                                      : Milliseconds(config.promote_delay),
          .promotion = seconds(config.promote_timeout),
          .command = seconds(config.search_primary_node_timeout),
          .switchover =
              seconds(has_own_timeout() ? command_.request.timeout : config.switchover_timeout),
          .site_recovery = seconds(config.promote_startup_delay),
          .abandons_readers = has_own_timeout()};
}

std::string PrimaryChange::progress() const {
  if (successor().node >= 0) return "A standby is being promoted.";
  const Outage& outage = state_.outage;
  if (!outage.down_since) return "A standby is promoted once the loss is confirmed.";
  Monotonic due = *outage.down_since + limits().delay;
  if (outage.all_down_at) due = std::max(due, *outage.all_down_at + limits().site_recovery);
  const auto left = std::chrono::ceil<std::chrono::seconds>(due - monotonic_now());
  return fmt::format("A standby is promoted in {} s, unless the primary returns.",
                     std::max<std::int64_t>(left.count(), 1));
}

void PrimaryChange::log_outage(const ChangeState& before, const std::string& message) {
  const bool outage_begins = !before.outage.down_since && state_.outage.down_since;
  if (outage_begins && limits().delay > Milliseconds(cluster_.config().promote_delay))
    log::info("node {}, the last primary, is down: waiting for promote_startup_delay ({} s)",
              state_.primary, cluster_.config().promote_startup_delay);
  if (!message.empty() && std::exchange(logged_, message) != message) log::warning("{}", logged_);
}

void PrimaryChange::apply(Transition transition) {
  const ChangeState before = std::exchange(state_, std::move(transition.next));
  const bool switchover = before.runs_command() && before.kind == ChangeKind::Switchover;
  log_outage(before, transition.message);
  const bool awaited_clients =
      before.step == ChangeStep::Draining || before.step == ChangeStep::Abandoning;
  if (awaited_clients && before.step != state_.step) {
    awaited_ = read_clients(cluster_.host.mapping, &shmem::ChildRow::awaited);
    abandoned_ = read_clients(cluster_.host.mapping, &shmem::ChildRow::abandoned);
  }

  // One node table carries the fence and the end of the hold, and is stored before the next task.
  std::string_view by = before.runs_command() ? command_.request.asked_by.view() : "failover";
  if (switchover) by = "switchover";
  for (const NodeId node : transition.fence) cluster_.nodes.fence(node.number(), by);
  for (const NodeId node : transition.release) cluster_.nodes.release(node.number());
  if (switchover && !state_.runs_command()) fence_strays();
  const bool hold_changes = before.holds_clients() != state_.holds_clients();
  if (hold_changes) cluster_.nodes.hold(state_.holds_clients());
  const bool successor_changes = cluster_.nodes.announce(successor());
  if (hold_changes || successor_changes || !transition.fence.empty() || !transition.release.empty())
    cluster_.publish();
  if (transition.check_nodes) cluster_.check_all();
  if (before.step == state_.step) return;

  log::print(switchover ? log::Level::Info : log::Level::Debug1, {}, "{}: {}",
             switchover ? fmt::format("switchover to node {}", before.target) : "failover",
             step_text(state_.step));
  if (before.runs_command() && !state_.runs_command()) end_command(!transition.fence.empty());
  if (before.step == ChangeStep::Repointing) report_outcome();
  start_task();
}

std::function<void(TaskState, std::string)> PrimaryChange::task_end() {
  return [this, number = task_number_](TaskState state, std::string error) {
    if (number != task_number_) return;
    task_ = state;
    if (!error.empty()) task_error_ = std::move(error);
    cluster_.host.update_soon();
  };
}

std::function<void(const std::string&)> PrimaryChange::task_verdict() {
  return [end = task_end()](const std::string& error) {
    end(error.empty() ? TaskState::Done : TaskState::Failed, error);
  };
}

void PrimaryChange::start_task() {
  using enum ChangeStep;
  if (state_.step == Verifying) return; // it needs the outcome of Promoting
  ++task_number_;
  task_ = TaskState::Running;
  if (state_.step != Reopening) task_error_.clear(); // the reply names the first error
  const auto done = task_verdict();
  // A promotion that has not been requested yet must not be requested after its step.
  if (promotion_ != nullptr) promotion_->cancel();
  wait_.reset();
  switch (state_.step) {
  case Checking: return check();
  case Probing: return state_.kind == ChangeKind::Switchover ? probe() : require_proof();
  case Agreeing: return agree();
  case Draining:
    held_at_ = monotonic_now();
    held_epoch_ = cluster_.view().epoch;
    return watch_clients(SwitchoverWait::Clients::Own);
  case Abandoning: cluster_.nodes.abandon_anchors(); return cluster_.publish();
  case Fencing:
    return state_.kind == ChangeKind::Switchover ? servers_->close_source(done) : require_proof();
  case Following: return servers_->follow(done);
  case Cascading:
    // ALTER SYSTEM would override the file that such a script writes.
    if (cluster_.has_script(NodeEvent::Follow)) return done({});
    cascade_ = std::make_unique<Cascade>(cluster_, state_.primary, state_.target,
                                         command_.request.is_forced, done);
    return;
  case Promoting: return promote();
  case Repointing:
    confirmation_ = std::make_unique<ChangeConfirmation>(cluster_, state_.primary);
    return followers_.repoint(state_.primary, state_.replaced, state_.kind != ChangeKind::Failover);
  case Reopening: return servers_->reopen_source(done);
  case Idle:
  case Choosing:
  case Rechecking:
  case Verifying: return;
  }
}

void PrimaryChange::promote() {
  const bool by_operator = state_.kind == ChangeKind::Promotion;
  if (by_operator)
    log::warning("promoting node {} to replace node {}, requested by {}", state_.target,
                 state_.primary, command_.request.asked_by.view());
  const bool is_forced = by_operator && command_.request.action == NodeAction::ForcePromoteStandby;
  fork_.cancel();
  if (state_.kind == ChangeKind::Switchover) {
    fork_.expect(state_.target, servers_->last_lsn());
  } else if (cluster_.synchronous_mode() != SynchronousMode::Off && !is_forced &&
             cluster_.view().has(state_.primary.number())) {
    const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
    const std::uint64_t confirmed = seen.at(state_.primary.index()).replication.confirmed_lsn;
    fork_.expect(state_.target, std::max(confirmed, stored_lsn()));
  }
  promotion_ = std::make_unique<TargetPromotion>(cluster_, state_, limits().promotion, task_end());
}

void PrimaryChange::check() {
  const bool planned = state_.kind == ChangeKind::Switchover;
  const auto judge = [this](const std::string& objection) -> std::string {
    if (state_.kind == ChangeKind::Failover) return objection;
    if (cluster_.managed_by_patroni())
      return "Patroni manages the servers: change the primary with patronictl";
    // The nodes may have changed during the check.
    const NodeDecision now = decide(cluster_.view(), command_.request, true, getpid());
    if (!now.accepted) return now.reason;
    const bool heeded = command_.request.action == NodeAction::PromoteStandby;
    return heeded && !objection.empty() ? objection + ". FORCE overrides this check" : "";
  };
  // The standbys still hear from a stalled primary.
  const int lost = state_.primary.number();
  const bool replaces_stalled =
      cluster_.view().has(lost) && cluster_.view().at(lost).storage_stalled &&
      (state_.kind == ChangeKind::Promotion || cluster_.config().promote_stall_timeout > 0);
  guard_.check(
      planned || replaces_stalled ? -1 : lost,
      [judge, done = task_verdict()](const std::string& objection) { done(judge(objection)); });
}

// PROMOTE NODE needs the proof of synchronous_mode, or else the test for a new primary. That is
// repeated after the fence, because the primary may have recovered and committed meanwhile.
void PrimaryChange::require_proof() {
  if (command_.request.action != NodeAction::PromoteStandby) return task_end()(TaskState::Done, {});
  if (!cluster_.view().has(state_.primary.number()) || !cluster_.view().has(state_.target.number()))
    return task_end()(TaskState::Failed, "a reload has removed one of the nodes");
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const FailoverFacts known{.lost = state_.primary.number(),
                            .fresh_since_ms = monotonic_milliseconds(state_.since),
                            .stored = stored_,
                            .stored_lsn = stored_lsn()};
  bool is_pending = std::ranges::any_of(seen, [&](const shmem::Observation& one) {
    return one.belief == shmem::Belief::Up && one.streams && one.asked_at_ms < known.fresh_since_ms;
  });
  std::string loss = promotion_loss(state_.target.number(), cluster_.nodes.sight(seen));
  // No check has seen the primary's last commits. One that still answers has shown its position.
  const shmem::Observation& lost = seen.at(state_.primary.index());
  const bool is_silent = lost.belief != shmem::Belief::Up;
  // A server that was refused at the primary's address has acknowledged nothing.
  const bool was_refused = lost.asked_at_ms != 0 && !cluster_.nodes.required_wal().is_of(lost);
  if (loss.empty() && is_silent && !was_refused &&
      stopped_before_loss(cluster_.view(), seen, known, state_.target.number()))
    loss = "it had stopped streaming before the primary was lost";
  if (const std::optional<SynchronousSet> set = cluster_.failover_policy().synchronous) {
    const CommitProof proof = proof_for(seen, known, *set);
    is_pending = proof.is_pending;
    loss = proof.gap.empty() ? "it may lack acknowledged commits" : proof.gap;
    if (proof.covers(seen.at(state_.target.index()))) loss.clear();
  }
  if (is_pending && monotonic_now() - state_.since < kPositionsKnown) return cluster_.check_all();
  if (loss.empty())
    loss = failover_loss(seen, known, state_.target.number(), cluster_.failover_policy());
  if (loss.empty()) return task_end()(TaskState::Done, {});
  task_end()(TaskState::Failed,
             fmt::format("{}. To accept the loss, run PROMOTE NODE {} FORCE", loss, state_.target));
}

void PrimaryChange::probe() {
  log::info("starting a switchover from node {} to node {}, requested by {}", state_.primary,
            state_.target, command_.request.asked_by.view());
  servers_ = std::make_unique<SwitchoverServers>(cluster_, state_.primary, state_.target);
  servers_->greet([this, done = task_verdict()](const std::string& error) {
    if (!error.empty()) return done(error);
    survey_ =
        std::make_unique<SwitchoverSurvey>(cluster_, state_.primary, state_.target,
                                           command_.request.is_forced, limits().switchover, done);
  });
}

void PrimaryChange::agree() {
  const bool failover = state_.kind == ChangeKind::Failover;
  const auto agreed = [failover, target = state_.target, end = task_end()](const Status& status) {
    if (status) return end(TaskState::Done, {});
    if (failover) log::warning("node {} is not promoted: {}", target, status.error().message);
    end(TaskState::Failed, status.error().message);
  };
  Coordinator& members = *cluster_.coordinator;
  if (failover && cluster_.can_fence_peer() && config::is_pair(cluster_.config()))
    return members.fence_peer(cluster_.config(), agreed);
  const bool forced = !failover && command_.request.action == NodeAction::ForcePromoteStandby;
  if (forced && members.alone()) return agreed({});
  const bool planned = state_.kind == ChangeKind::Switchover;
  if (planned && members.has_members()) watch_clients(SwitchoverWait::Clients::OfOtherMembers);
  const bool replaces_live_primary = planned || has_stalled_primary(cluster_.view());
  members.agree({replaces_live_primary ? shmem::NodeWish::Switch : shmem::NodeWish::Promote,
                 state_.target.number(), state_.primary.number()},
                planned ? limits().switchover : kAgreementLimit, agreed);
}

// A follow command can take hours, so the operator waits only for one that ends soon. If it has
// succeeded, confirm() decides.
void PrimaryChange::report_follow_command() {
  constexpr seconds kFollowPatience{5};
  if (followers_.busy() && monotonic_now() - command_.ended_at < kFollowPatience) return;
  // It also runs for the old primary and for nodes that are down, where it may be meant to fail.
  const auto was_serving = [this](int node) {
    return node != state_.replaced.number() && cluster_.view().at(node).usable();
  };
  if (std::ranges::any_of(followers_.failed(), was_serving))
    return answer(false, outcome_text(follow_failure()));
  if (!followers_.busy()) return;
  const std::string loss = fork_.loss();
  answer(loss.empty(), loss.empty() ? success_text() : outcome_text(loss));
}

std::string PrimaryChange::follow_failure() const {
  if (followers_.failed().empty() || !cluster_.has_script(NodeEvent::Follow)) return {};
  return fmt::format("follow_primary_command failed for node {}: see the log",
                     fmt::join(followers_.failed(), " and node "));
}

std::string PrimaryChange::success_text() const {
  const std::string note = follow_failure();
  return note.empty() ? command_.reply : command_.reply + ". Note: " + note;
}

std::string PrimaryChange::outcome_text(const std::string& faults) const {
  return fmt::format("node {} has replaced node {} as the primary{}{}", state_.primary,
                     state_.replaced, faults.empty() ? "" : ", but ", faults);
}

void PrimaryChange::confirm() {
  if (command_.answer && cluster_.has_script(NodeEvent::Follow)) report_follow_command();
  if (followers_.busy() || cluster_.view().primary != state_.primary.number()) return;
  if (const auto faults = confirmation_->verdict(followers_.failed()))
    task_end()(TaskState::Done, *faults);
}

// If the command has also stopped the old primary, a standby that it promoted with every commit
// becomes the primary. A failover would promote a second one.
void PrimaryChange::fence_strays() {
  if (promotion_ == nullptr) return;
  for (const auto& [node, lsn] : promotion_->strays()) {
    const bool takes_over =
        state_.failure == ChangeFailure::PrimaryLost && lsn >= servers_->last_lsn();
    if (!takes_over) cluster_.nodes.fence(node, "switchover");
  }
}

void PrimaryChange::end_command(bool target_fenced) {
  cluster_.coordinator->end_change();
  promotion_.reset();
  cluster_.script_calls.end_switchover();
  const std::unique_ptr<SwitchoverSurvey> survey = std::move(survey_);
  if (state_.failure != ChangeFailure::None) {
    const bool names_others = state_.failed_step == ChangeStep::Agreeing && wait_ != nullptr &&
                              !wait_->other_transactions().empty();
    if (names_others) task_error_ += ". Oldest transactions: " + wait_->other_transactions();
    const std::string reply = failure_reply(
        {state_, task_error_, awaited_, std::chrono::duration_cast<seconds>(limits().switchover),
         target_fenced, unblocker_.obstacle(state_.target.number())});
    const bool has_cascaded =
        state_.kind == ChangeKind::Switchover && state_.failed_step >= ChangeStep::Cascading;
    if (has_cascaded && cascade_ != nullptr) cascade_->undo();
    servers_.reset();
    if (state_.kind == ChangeKind::Promotion) state_.primary = command_.known_primary;
    return answer(false, reply);
  }
  const bool has_follow_command = cluster_.has_script(NodeEvent::Follow);
  if (state_.kind == ChangeKind::Switchover) {
    cascade_.reset();
    command_.reply = switchover_reply(state_, monotonic_now() - held_at_, has_follow_command);
    for (const std::string& warning : survey->warnings()) command_.reply += ". Note: " + warning;
    command_.reply += abandoned_note(abandoned_);
    servers_->keep_source_closed([node = state_.replaced](const std::string& error) {
      if (!error.empty())
        log::warning("could not keep node {}, the old primary, read-only; it "
                     "may accept writes after its next reload: {}",
                     node, error);
    });
  }
  command_.ended_at = monotonic_now();
}

void PrimaryChange::report_outcome() {
  const bool has_failed =
      task_ != TaskState::Done || confirmation_->has_failed() || !fork_.loss().empty();
  confirmation_.reset();
  std::string faults = task_ == TaskState::Done ? task_error_ : "it has failed since";
  if (const std::string loss = fork_.loss(); !loss.empty())
    faults = faults.empty() ? loss : loss + ". Also, " + faults;
  const std::string outcome = outcome_text(faults);
  const bool planned = state_.kind == ChangeKind::Switchover;
  log::print(planned && faults.empty() ? log::Level::Log : log::Level::Warning, {}, "{} {}: {}",
             planned ? "switchover" : "failover", faults.empty() ? "complete" : "incomplete",
             outcome);
  if (!command_.answer) return;
  if (faults.empty()) return answer(true, success_text());
  // A follow command may leave its work to another program.
  const bool may_follow_later = !has_failed && cluster_.has_script(NodeEvent::Follow);
  answer(may_follow_later, may_follow_later ? success_text() + ". Note: " + faults : outcome);
}

void PrimaryChange::answer(bool accepted, const std::string& text) {
  if (state_.kind == ChangeKind::Switchover)
    log::print(accepted ? log::Level::Log : log::Level::Warning, {}, "switchover: {}", text);
  shmem::NodeOutcome outcome{accepted, {}};
  outcome.reason.assign(text);
  std::exchange(command_, {}).answer(outcome);
}

} // namespace weir::cluster
