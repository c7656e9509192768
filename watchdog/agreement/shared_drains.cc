#include "watchdog/agreement/shared_drains.h"

#include <algorithm>

namespace weir::watchdog {
namespace {

NodeDrain drain_of(const Member& member, int node) {
  const auto found = std::ranges::find(member.record.drains, node, &NodeDrain::node);
  return found != member.record.drains.end() ? *found : NodeDrain{};
}

} // namespace

std::vector<NodeDrain> own_drains(const shmem::NodeView& view) {
  std::vector<NodeDrain> drains;
  for (int node = 0; node < view.count; ++node) {
    const shmem::Drain& drain = view.at(node).drain;
    if (drain.stamp != 0) drains.push_back({node, drain.stamp, drain.idle});
  }
  return drains;
}

std::array<shmem::PeerDrain, shmem::kMaxNodes> peer_drains(const shmem::NodeView& view,
                                                           const ClusterState& cluster, int self) {
  std::array<shmem::PeerDrain, shmem::kMaxNodes> drains{};
  for (int node = 0; node < view.count; ++node) {
    shmem::PeerDrain& drain = drains.at(static_cast<std::size_t>(node));
    drain.stamp = view.at(node).drain.stamp;
    for (const auto& [id, member] : cluster.members) {
      if (id != self) drain.stamp = std::max(drain.stamp, drain_of(member, node).stamp);
    }
    for (const auto& [id, member] : cluster.members) {
      if (id == self) continue;
      const NodeDrain other = drain_of(member, node);
      if (other.stamp != drain.stamp) {
        drain.unaware = id;
      } else if (shmem::Drain{other.stamp, other.idle}.waits()) {
        drain.busy = id;
      }
    }
  }
  return drains;
}

} // namespace weir::watchdog
