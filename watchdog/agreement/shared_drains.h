// DRAIN NODE across members. Each member's record lists its stamp for every node that was ever
// drained, and whether its clients have finished there. The highest stamp wins (shmem::Drain), so a
// member that was away catches up when it returns. Pure.
#pragma once

#include <array>
#include <vector>

#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

// For this member's record.
std::vector<NodeDrain> own_drains(const shmem::NodeView& view);
// For its parent.
std::array<shmem::PeerDrain, shmem::kMaxNodes> peer_drains(const shmem::NodeView& view,
                                                           const ClusterState& cluster, int self);

} // namespace weir::watchdog
