#include "cluster/nodes/rival_arbiter.h"

#include <cstddef>
#include <utility>

#include "cluster/nodes/child_work.h"
#include "cluster/nodes/rival_primary.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr std::int64_t kRivalDrainMs = 1000;

} // namespace

void RivalArbiter::look(Policy policy) {
  const shmem::NodeView& view = cluster_.view();
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  // The node table withholds every other server than the leader that Patroni's API names.
  const bool is_settled = cluster_.nodes.patroni().leader >= 0;
  int found = is_settled ? -1 : find_rival(view, seen);
  const bool by_patroni =
      found >= 0 && (seen.at(static_cast<std::size_t>(found)).replication.has_patroni ||
                     config::follows_patroni(cluster_.config()));
  if (policy == Policy::Ignore && !by_patroni) found = -1;
  if (found != rival_) {
    end();
    rival_ = found;
  }
  if (!busy()) return;
  if (by_patroni) return follow_patroni(seen);
  const shmem::Observation& primary = seen.at(static_cast<std::size_t>(view.primary));
  if (primary.asked_at_ms <= since_ms_ || primary.in_recovery != 0)
    return cluster_.check(view.primary);

  const bool primary_stays = policy == Policy::Detach || (policy == Policy::KeepIfFollowed &&
                                                          has_follower(view, seen, view.primary));
  if (primary_stays || !has_all_commits(seen.at(static_cast<std::size_t>(rival_)), primary))
    return detach();
  switch (phase_) {
  case Phase::Confirming:
    enter(Phase::Draining);
    cluster_.nodes.hold(true);
    cluster_.nodes.abandon_anchors(); // any write would rule out the rival
    cluster_.publish();
    held_epoch_ = view.epoch;
    break;
  case Phase::Draining:
    if (all_children_are_quiet(cluster_.host.mapping, held_epoch_)) return enter(Phase::Verifying);
    if (primary.asked_at_ms - since_ms_ > kRivalDrainMs) detach();
    break;
  case Phase::Verifying: adopt(); break;
  case Phase::AwaitingPatroni: end(); break;
  }
}

void RivalArbiter::follow_patroni(const std::vector<shmem::Observation>& seen) {
  const int primary = cluster_.view().primary;
  const PatroniLeader leader = patroni_leader(cluster_.view(), seen, rival_);
  if (leader == PatroniLeader::Rival) {
    log::warning("Patroni has promoted node {}, so it replaces node {}, which is still writable",
                 rival_, primary);
    cluster_.nodes.overtaken(primary);
    return end();
  }
  const bool holds = leader == PatroniLeader::Unknown;
  const Phase phase = holds ? Phase::AwaitingPatroni : Phase::Confirming;
  if (std::exchange(phase_, phase) == phase) return;
  log::warning(
      "nodes {} and {} are both writable: {}", primary, rival_,
      holds
          ? "writes wait until Patroni's leader is known; with patroni_urls, pgweir would ask Patroni"
          : "Patroni keeps the first as its leader");
  cluster_.nodes.hold(holds);
}

void RivalArbiter::enter(Phase phase) {
  phase_ = phase;
  since_ms_ = monotonic_milliseconds(monotonic_now());
}

void RivalArbiter::end() {
  const bool held = phase_ != Phase::Confirming;
  rival_ = -1;
  enter(Phase::Confirming);
  if (!held) return;
  cluster_.nodes.hold(false);
  cluster_.publish();
}

void RivalArbiter::detach() {
  log::warning(
      "node {0} became writable while node {1}, the primary, was working, and may lack its "
      "commits. Node {0} is detached. Rebuild it as a standby, or make it the primary with "
      "PROMOTE NODE {0} FORCE",
      rival_, cluster_.view().primary);
  cluster_.nodes.fence(rival_, "the check for a second primary");
  end();
  cluster_.publish();
}

void RivalArbiter::adopt() {
  log::warning("node {} was promoted outside pgweir and has all commits of node {}, so it replaces "
               "it as the primary",
               rival_, cluster_.view().primary);
  cluster_.nodes.overtaken(cluster_.view().primary);
  end();
}

} // namespace weir::cluster
