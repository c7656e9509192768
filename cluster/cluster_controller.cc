#include "cluster/cluster_controller.h"

#include <utility>

#include "common/config/topology.h"

namespace weir::cluster {

ClusterController::ClusterController(ClusterHost host) : cluster_(std::move(host)) {
  if (config::is_pair(cluster_.config())) cluster_.nodes.heed_standbys_at_start();
}

void ClusterController::start(bool discard_status) {
  cluster_.nodes.update(cluster_.config());
  cluster_.stored.restore(cluster_.config(), discard_status);
  if (!cluster_.stored.primary()) cluster_.nodes.heed_standbys_at_start();
  cluster_.synchronous.update(cluster_.config());
  change_.restore();
}

void ClusterController::update() {
  // First everything that changes the node table without reading health checks.
  Coordinator& members = *cluster_.coordinator;
  FailoverPause& pause = cluster_.pause;
  members.synchronize();
  cluster_.synchronous.update(cluster_.config());
  pause.merge(members.share_pause(pause.stamp()));
  cluster_.drains.merge_members();
  requests_.update();
  recovery_.look();
  change_.fork().update();
  cluster_.publish();
  while (cluster_.drains.settle(cluster_.config(), cluster_.stored.primary(), cluster_.layout(),
                                cluster_.proven_standbys()))
    cluster_.publish();
  members.share_overdue_drain(cluster_.drains.is_overdue(), change_.has_own_timeout());

  // Then the decisions that need a current table. Each publishes what it changes.
  if (config::knows_roles(cluster_.config())) {
    upkeep_.update(change_.state());
    followers_.repoint_latecomers(change_.state().is_free());
    change_.update();
    keeper_.update(change_.state().holds_clients() && change_.state().step >= ChangeStep::Fencing);
    reporter_.update();
  } else {
    // A reload may have removed the check user in the middle of a change.
    if (!change_.state().is_free()) change_.update();
    keeper_.update(true);
    cluster_.host.mapping.status().failover.publish({});
  }
  pause.confirm(members.share_pause(pause.stamp()), monotonic_now());

  // Clients wait during a switchover, so it polls faster.
  const bool awaits_servers = change_.needs_polling() || upkeep_.busy();
  const bool awaits_clients = requests_.waiting() || cluster_.drains.waiting();
  if (awaits_servers || awaits_clients)
    poll_.arm(Milliseconds(change_.state().holds_clients() ? 20 : 50));
}

void ClusterController::tick() {
  upkeep_.fail_back(recovery_.node());
  // What is reported after the transition must not come from a check before it.
  if (std::ranges::any_of(cluster_.view().nodes, &shmem::Node::in_transition)) cluster_.check_all();
}

void ClusterController::reloaded() {
  reporter_.reloaded();
  keeper_.reloaded();
  cluster_.publish();
}

} // namespace weir::cluster
