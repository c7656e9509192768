// Owns one cluster's node table and everything that changes it. It runs in the parent's loop, and
// has no global state. To follow a failover, read change_machine.h.
#pragma once

#include <functional>

#include "cluster/cluster_context.h"
#include "cluster/failover/failover_reporter.h"
#include "cluster/failover/primary_change.h"
#include "cluster/nodes/node_requests.h"
#include "cluster/nodes/node_upkeep.h"
#include "cluster/standbys/followers.h"
#include "cluster/standbys/recovery.h"

namespace weir::cluster {

class ClusterController {
public:
  explicit ClusterController(ClusterHost host);

  // Publishes the first node table, with the status file unless `discard_status`.
  void start(bool discard_status);
  // Call it when another process has woken the parent. Afterwards every answered request is in
  // effect.
  void update();
  // Call it once a second, before update().
  void tick();
  // ClusterHost::config has changed.
  void reloaded();

  void run(const shmem::NodeRequest& request, const Answer& answer) {
    requests_.run(request, answer);
  }
  // A failover, switchover, recovery or script is running, which an upgrade would interrupt.
  bool is_changing() const {
    return !change_.state().is_free() || followers_.busy() || recovery_.node() >= 0 ||
           cluster_.scripts.is_running();
  }
  bool has_lost_primary() const {
    const auto is_in_doubt = [](const shmem::Node& node) {
      return node.holds_place && node.status == shmem::NodeStatus::Suspect;
    };
    return change_.state().outage.down_since ||
           std::ranges::any_of(cluster_.view().nodes, is_in_doubt);
  }
  // The status file has what the next program needs.
  bool is_stored() { return cluster_.view().count == 0 || cluster_.stored.save(); }
  NodeTableWriter& nodes() { return cluster_.nodes; }
  Coordinator& coordinator() { return *cluster_.coordinator; }

private:
  ClusterContext cluster_;
  Followers followers_{cluster_};
  PrimaryChange change_{cluster_, followers_};
  NodeUpkeep upkeep_{cluster_};
  SynchronousKeeper keeper_{cluster_};
  FailoverReporter reporter_{cluster_, change_, keeper_};
  Recovery recovery_{cluster_};
  NodeRequests requests_{cluster_, change_, followers_, recovery_};
  Timer poll_{cluster_.host.loop, cluster_.host.update_soon};
};

} // namespace weir::cluster
