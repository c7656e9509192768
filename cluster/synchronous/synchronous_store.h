// Keeps the SynchronousSet where every pgweir that could promote finds it: in the status file, and
// with the watchdog in etcd, by compare-and-swap.
//
// A lone member of a pair cannot write to etcd. It stores the empty set locally, which is enough,
// because a promotion needs both members, and the empty set wins when they meet. With
// wd_fence_command either member may promote alone, so a change needs both.
#pragma once

#include "cluster/coordinator.h"
#include "cluster/stored_state.h"
#include "cluster/synchronous/synchronous_plan.h"

namespace weir::cluster {

class SynchronousStore {
public:
  SynchronousStore(StoredState& file, Coordinator& members) : file_(file), members_(members) {}

  // Call after Coordinator::synchronize().
  void update(const config::Config& config);
  StoreState state() const;
  // Replaces the previous version. state() shows whether that has happened, which can be later.
  void offer(const SynchronousSet& set);
  // The likely reason why an offer is not stored.
  const char* obstacle() const;
  // Another member has the mode off.
  bool member_lacks_mode() const;

private:
  void offer_to_etcd(const SynchronousSet& set);

  StoredState& file_;
  Coordinator& members_;
  shmem::SynchronousOffer offer_;
  bool peer_promotes_alone_ = false;
};

} // namespace weir::cluster
