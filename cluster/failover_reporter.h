// Publishes whether a failover could happen now, for SHOW POOL_FAILOVER, and logs each change.
#pragma once

#include <string>

#include "cluster/cluster_context.h"
#include "cluster/primary_change.h"
#include "cluster/promotion_readiness.h"

namespace weir::cluster {

class FailoverReporter {
public:
  FailoverReporter(ClusterContext& cluster, const PrimaryChange& change)
      : cluster_(cluster), change_(change), readiness_(cluster.host.loop, cluster.logins()) {}

  void update();
  void reloaded() { readiness_.rehearse_soon(); }

private:
  shmem::FailoverStatus status();
  std::string obstacle(bool by_command);

  ClusterContext& cluster_;
  const PrimaryChange& change_;
  PromotionReadiness readiness_;
  std::string logged_;
};

} // namespace weir::cluster
