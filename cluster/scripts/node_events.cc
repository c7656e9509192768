#include "cluster/scripts/node_events.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::cluster {

int NodeEvents::lowest() const {
  const auto* const it = std::find(service_.begin(), service_.end(), Service::In);
  return it == service_.end() ? -1 : static_cast<int>(it - service_.begin());
}

std::vector<NodeEvents::Seen> NodeEvents::look(const shmem::NodeView& view) {
  const int old_main = lowest();
  const int old_primary = primary_;
  std::vector<Seen> seen;
  for (std::size_t id = 0; id < service_.size(); ++id) {
    const shmem::Node& node = view.nodes[id];
    const bool exists = static_cast<int>(id) < view.count &&
                        node.status != shmem::NodeStatus::Unused &&
                        node.status != shmem::NodeStatus::Unknown;
    Service now = service_[id];
    if (!exists)
      now = Service::Unknown;
    else if (node.quarantined() || (node.drain.active() && !node.detached())) // no scripts run
      continue;
    else if (node.detached() || node.status == shmem::NodeStatus::Down)
      now = Service::Out;
    else if (now == Service::Out && node.not_following()) // it has returned, but gets no reads yet
      continue;
    else if (node.status == shmem::NodeStatus::Up)
      now = Service::In;
    const Service before = std::exchange(service_[id], now);
    if (before == Service::Unknown || now == Service::Unknown || before == now) continue;
    const NodeEvent event = now == Service::In                    ? NodeEvent::Attached
                            : static_cast<int>(id) == old_primary ? NodeEvent::PrimaryLost
                                                                  : NodeEvent::StandbyLost;
    seen.push_back({event, {static_cast<int>(id), -1, old_main, old_primary}});
  }
  const bool corrects_guess = primary_was_guess_;
  if (view.primary >= 0) {
    const shmem::Node& primary = view.at(view.primary);
    const bool is_unconfirmed = primary.role_source == shmem::RoleSource::Unreported ||
                                primary.role == shmem::NodeRole::Standby;
    primary_was_guess_ = is_unconfirmed && !primary.always_primary &&
                         (primary_was_guess_ || primary_ != view.primary);
    primary_ = view.primary;
  }
  for (Seen& one : seen) one.change.new_main = lowest();
  if (corrects_guess) return seen;
  for (int id = 0; id < view.count && old_primary >= 0 && primary_ != old_primary; ++id) {
    const bool exists = view.at(id).status != shmem::NodeStatus::Unused;
    if (exists && id != primary_)
      seen.push_back({NodeEvent::Follow, {id, primary_, old_main, old_primary}});
  }
  return seen;
}

} // namespace weir::cluster
