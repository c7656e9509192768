// What DRAIN NODE means for a child's copy of the node table. Pure.
#pragma once

#include "common/shmem/views/node_view.h"

namespace weir::child {

// A drained node takes nothing new. If it is the primary, the child acts as if there were none:
// writes wait, and the standbys serve reads, logins and catalog lookups.
inline void withhold_drained(shmem::NodeView& view) {
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.at(id);
    if (!node.drain.active()) continue;
    if (node.admin == shmem::NodeAdmin::Ready) node.admin = shmem::NodeAdmin::Draining;
    if (id == view.primary) view.primary = -1;
  }
}

// After withhold_drained(): the primary that clients wait for until ATTACH NODE, or -1.
inline int find_drained_primary(const shmem::NodeView& view) {
  for (int id = 0; view.primary < 0 && id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    if (node.drain.active() && node.role == shmem::NodeRole::Primary && !node.detached()) return id;
  }
  return -1;
}

} // namespace weir::child
