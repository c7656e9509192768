// Publishes whether a failover could happen now and what it would lose, for SHOW POOL_FAILOVER, and
// logs each change.
#pragma once

#include <string>

#include "cluster/cluster_context.h"
#include "cluster/failover/primary_change.h"
#include "cluster/failover/promotion_readiness.h"
#include "cluster/synchronous/synchronous_keeper.h"
#include "common/base/log_alarm.h"

namespace weir::cluster {

class FailoverReporter {
public:
  FailoverReporter(ClusterContext& cluster, const PrimaryChange& change,
                   const SynchronousKeeper& keeper)
      : cluster_(cluster), change_(change), keeper_(keeper) {}

  void update();
  void reloaded() { readiness_.rehearse_soon(); }

private:
  shmem::FailoverStatus status();
  std::string obstacle(bool by_command);
  bool is_settling() const;
  void follow_leader(shmem::FailoverStatus& status);
  void add_risks(shmem::FailoverStatus& status);
  void log_risks(const shmem::FailoverStatus& status, bool knows_settings);

  ClusterContext& cluster_;
  const PrimaryChange& change_;
  const SynchronousKeeper& keeper_;
  PromotionReadiness readiness_{cluster_};
  Monotonic unsettled_at_ = monotonic_now(); // the start, or the last promotion
  int last_primary_ = -1;
  log::Alarm blocked_;
  std::pair<std::string, bool> logged_; // the text, and whether as a warning
  CommitWatch commits_;
  shmem::FailoverStatus logged_risks_;
};

} // namespace weir::cluster
