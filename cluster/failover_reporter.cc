#include "cluster/failover_reporter.h"

#include <utility>

#include "common/admin/show_failover.h"
#include "common/base/log.h"

namespace weir::cluster {

void FailoverReporter::update() {
  const shmem::FailoverStatus now = status();
  cluster_.host.mapping.status().failover.publish(now);
  const bool blocked = now.mode == shmem::FailoverMode::Blocked;
  if (blocked && cluster_.nodes.awaits_checks()) return;
  const std::string text =
      fmt::format("automatic promotion is {}: {}", admin::failover_mode_name(now.mode),
                  admin::failover_detail(now));
  if (std::exchange(logged_, text) != text)
    log::print(blocked ? log::Level::Warning : log::Level::Log, {}, "{}", text);
}

// The configured mode, unless a promotion could not happen now.
shmem::FailoverStatus FailoverReporter::status() {
  using enum shmem::FailoverMode;
  shmem::FailoverStatus status{cluster_.failover_mode(), {}};
  if (status.mode != Armed && status.mode != Command) return status;
  if (cluster_.coordinator->alone() && !cluster_.can_fence_peer()) return {Alone, {}};
  status.obstacle.assign(obstacle(status.mode == Command));
  if (!status.obstacle.view().empty()) status.mode = Blocked;
  return status;
}

std::string FailoverReporter::obstacle(bool by_command) {
  const ChangeState& state = change_.state();
  std::string of_standbys =
      readiness_.look(cluster_.view(), cluster_.nodes.observations(), state.primary.number(),
                      cluster_.failover_policy(), by_command);
  if (!state.is_free()) return {}; // the primary is being replaced
  if (!cluster_.coordinator->has_quorum() && !cluster_.can_fence_peer())
    return "etcd has no quorum";
  const Outage& outage = state.outage;
  if (!of_standbys.empty() || !outage.down_since) return of_standbys;
  if (outage.command_ran) return "the failover command has run, and no server has become writable";
  if (outage.failures > 0) return "the last promotion failed, and will be retried: see the log";
  if (!outage.objection.empty()) return outage.objection;
  const FailoverPlan plan = change_.plan();
  return plan.verdict == FailoverPlan::Verdict::Nothing ? plan.reason : "";
}

} // namespace weir::cluster
