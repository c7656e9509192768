#include "cluster/failover/failover_reporter.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "common/admin/show_failover.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {

void FailoverReporter::update() {
  const int primary = cluster_.view().primary;
  if (primary >= 0 && std::exchange(last_primary_, primary) != primary)
    unsettled_at_ = monotonic_now();
  shmem::FailoverStatus now = status();
  follow_leader(now);
  add_risks(now);
  cluster_.host.mapping.status().failover.publish(now);
  const bool blocked = now.mode == shmem::FailoverMode::Blocked;
  if (blocked && cluster_.nodes.awaits_checks()) return;
  const std::string text =
      fmt::format("automatic promotion is {}: {}", admin::failover_mode_name(now.mode),
                  admin::failover_detail(now));
  const bool warns = blocked && !is_settling();
  const std::pair line(text, warns);
  if (std::exchange(logged_, line) == line) return;
  log::Level level = log::Level::Log;
  if (warns) level = blocked_.raise();
  if (!blocked) level = blocked_.clear();
  log::print(level, {}, "{}", text);
}

// After a start or a promotion, the failover is blocked until a standby follows.
bool FailoverReporter::is_settling() const {
  constexpr std::chrono::seconds kSettlingTime{10};
  const shmem::NodeView& view = cluster_.view();
  return view.primary >= 0 && (monotonic_now() - unsettled_at_ < kSettlingTime ||
                               std::ranges::any_of(view.nodes, &shmem::Node::in_transition));
}

// Only the leader knows why its attempts to replace a lost primary have stopped.
void FailoverReporter::follow_leader(shmem::FailoverStatus& status) {
  using enum shmem::FailoverMode;
  const bool has_outage = cluster_.view().primary < 0;
  const std::string of_leader =
      cluster_.coordinator->share_obstacle(std::string(has_outage ? status.obstacle.view() : ""));
  const bool expects_failover = status.mode == Armed || status.mode == Command;
  if (!has_outage || !expects_failover || of_leader.empty()) return;
  status.mode = Blocked;
  status.obstacle.assign(of_leader);
  status.progress = {};
}

void FailoverReporter::add_risks(shmem::FailoverStatus& status) {
  if (const std::string problem = keeper_.problem(); !problem.empty())
    status.synchronous_problem.assign("synchronous_mode: " + problem);
  status.has_patroni = cluster_.managed_by_patroni();
  status.lost_commits.assign(change_.fork().loss());
  const NodeId primary(cluster_.view().primary);
  if (!primary.known() || cluster_.nodes.awaits_checks()) {
    commits_ = {};
    return;
  }
  ReplicationLayout layout = cluster_.layout();
  for (Replica& standby : layout.replicas) standby.candidate &= standby.facts.has_settings();
  const std::string_view list = layout.primary.synchronous_list.view();
  cluster_.host.mapping.status().has_managed_list = !list.empty() && is_managed_list(list);
  const shmem::Observation seen = cluster_.nodes.observations().at(primary.index());
  // Commits always wait while the standbys are re-pointed.
  if (change_.state().step == ChangeStep::Repointing && is_settling()) commits_ = {};
  if (commits_.is_blocked(layout.primary, seen.asked_at_ms))
    status.blocked_commits.assign(blocked_commits_text(layout));
  if (seen.storage_stalled()) status.blocked_commits.assign(kStalledStorageText);
  status.slot_problem.assign(logical_slot_problem(layout.primary));
  // Patroni chooses the standby and sets the lists by its own rules.
  if (!cluster_.managed_by_patroni() && layout.primary.has_settings()) {
    status.loss_cause.assign(data_loss_cause(layout, cluster_.proven_standbys()));
    if (layout.mode != SynchronousMode::Off && cluster_.synchronous.member_lacks_mode())
      status.loss_cause.assign("not every member has synchronous_mode");
    status.lossless = status.loss_cause.view().empty();
    const FailoverRisks risks = failover_risks(layout);
    // A tool that promotes by itself usually rewrites the list too. In strict mode, waiting is
    // wanted.
    if (status.mode != shmem::FailoverMode::Off && layout.mode == SynchronousMode::Off)
      status.hang_risk.assign(risks.hang);
    status.losses.assign(fmt::format("{}", fmt::join(risks.losses, "; ")));
  }
  log_risks(status, layout.primary.has_settings());
}

void FailoverReporter::log_risks(const shmem::FailoverStatus& status, bool knows_settings) {
  const auto log_change = [&](auto field, std::string_view all_clear) {
    if (std::exchange(logged_risks_.*field, status.*field) == status.*field) return;
    const std::string_view text = (status.*field).view();
    if (!text.empty() || !all_clear.empty()) log::warning("{}", text.empty() ? all_clear : text);
  };
  using Status = shmem::FailoverStatus;
  log_change(&Status::lost_commits, "");
  log_change(&Status::blocked_commits, "commits are no longer blocked");
  log_change(&Status::synchronous_problem, "synchronous_mode works again");
  log_change(&Status::slot_problem, "the problem of the logical replication slots has ended");
  if (!knows_settings) return;
  log_change(&Status::hang_risk, "a promotion would no longer block commits");
  log_change(&Status::losses, "the earlier warning about a change of primary no longer applies");
}

// The configured mode, unless a promotion could not happen now.
shmem::FailoverStatus FailoverReporter::status() {
  using enum shmem::FailoverMode;
  shmem::FailoverStatus status;
  status.mode = cluster_.failover_mode();
  status.lacks_choice = status.mode == Off && config::lacks_promotion_choice(cluster_.config());
  if (status.mode != Armed && status.mode != Command) return status;
  if (cluster_.coordinator->alone() && !cluster_.can_fence_peer()) {
    status.mode = Alone;
    return status;
  }
  status.obstacle.assign(obstacle(status.mode == Command));
  if (!status.obstacle.view().empty()) status.mode = Blocked;
  status.missing_rights.assign(readiness_.missing_rights());
  if (status.mode != Blocked && cluster_.view().primary < 0)
    status.progress.assign(change_.progress());
  return status;
}

std::string FailoverReporter::obstacle(bool by_command) {
  const ChangeState& state = change_.state();
  std::string of_standbys = readiness_.look(state.primary.number(), by_command, keeper_.problem());
  const bool replaces_primary =
      state.step > ChangeStep::Probing && state.step != ChangeStep::Repointing;
  if (replaces_primary)
    return state.kind == ChangeKind::Failover ? change_.promotion_obstacle() : "";
  if (!cluster_.coordinator->has_quorum() && !cluster_.can_fence_peer())
    return "etcd has no quorum";
  if (std::string full = cluster_.coordinator->storage_obstacle(); !full.empty()) return full;
  const Outage& outage = state.outage;
  // Only the leader follows an outage. The other members have the facts for the same plan.
  const bool has_outage =
      outage.down_since || (cluster_.view().primary < 0 && !cluster_.coordinator->leads());
  if (!of_standbys.empty() || !has_outage) return of_standbys;
  if (outage.command_ran) return "the failover command has run, and no server has become writable";
  if (outage.failures > 0) return "the last promotion failed, and will be retried: see the log";
  if (!outage.objection.empty()) return outage.objection;
  const FailoverPlan plan = change_.plan();
  return plan.verdict == FailoverPlan::Verdict::Nothing ? plan.reason : "";
}

} // namespace weir::cluster
