// Finds the faults of the watchdog cluster that no client notices yet, for shmem/warnings.h.
#pragma once

#include "common/etcd/etcd_client.h"
#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/participant.h"

namespace weir::watchdog {

class ClusterChecks {
public:
  ClusterChecks(EtcdClient& store, const Participant& participant)
      : store_(store), participant_(participant) {}

  // Call it on each turn. `vip_is_accounted_for`: there is no VIP, it is here, or another member
  // has the lock for it.
  shmem::ClusterFindings look(bool vip_is_accounted_for, Monotonic now);

private:
  EtcdClient& store_;
  const Participant& participant_;
  bool etcd_is_full_ = false;
  Monotonic ask_at_{};
  Monotonic holder_seen_at_ = monotonic_now();
  Monotonic lists_agreed_at_ = monotonic_now();
};

} // namespace weir::watchdog
