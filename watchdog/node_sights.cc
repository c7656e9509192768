#include "watchdog/node_sights.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::watchdog {

void NodeSights::report(const config::Config& config, int primary, Participant& participant) {
  const Monotonic now = monotonic_now();
  std::vector<NodeSight> nodes(config.backends.size());
  down_since_.resize(nodes.size());
  for (std::size_t id = 0; id < nodes.size(); ++id) {
    const config::BackendConfig& backend = config.backends[id];
    if (backend.port == 0) continue;
    nodes[id].address = fmt::format("{}:{}", backend.hostname, backend.port);
    shmem::Observation seen;
    if (!context_.mapping->observations().read(static_cast<int>(id), seen)) continue;
    const bool down = seen.belief == shmem::Belief::Down;
    nodes[id].seen = down                               ? Seen::Down
                     : seen.belief == shmem::Belief::Up ? Seen::Up
                                                        : Seen::Unknown;
    if (!down)
      down_since_[id].reset();
    else if (!down_since_[id])
      down_since_[id] = now;
    // Each further check that fails is a further report.
    const auto period =
        std::chrono::seconds(std::max<std::int64_t>(1, config.backends[id].health_check_period));
    if (down && config.allow_multiple_failover_requests_from_node)
      nodes[id].reports =
          1 + static_cast<int>(std::min<std::int64_t>(100, (now - *down_since_[id]) / period));
  }
  if (primary >= 0) primary_ = primary;
  participant.see(std::move(nodes), primary_);
  // Who sees a node otherwise than others looks again now.
  const std::vector<int> now_disputed = disputed(participant.cluster(), context_.pgweir_id);
  if (now_disputed == disputed_) return;
  disputed_ = now_disputed;
  for (const int node : disputed_) context_.mapping->looks().add(node);
  if (!disputed_.empty()) context_.wakes->at(process::RoleContext::kHealthWake).notify();
}

} // namespace weir::watchdog
