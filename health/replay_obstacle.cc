#include "health/replay_obstacle.h"

#include <fmt/format.h>

namespace weir::health {

std::vector<shmem::Observation> writable_others(const shmem::Observations& observations, int node,
                                                int count) {
  std::vector<shmem::Observation> found;
  shmem::Observation seen;
  for (int id = 0; id < count; ++id) {
    // A row that was never published is all zeros, which reads as a writable server.
    if (id != node && observations.read(id, seen) && seen.port != 0 && seen.in_recovery == 0)
      found.push_back(seen);
  }
  return found;
}

std::string replay_obstacle(const shmem::Observation& standby,
                            std::span<const shmem::Observation> others) {
  const shmem::ReplicationFacts& own = standby.replication;
  if (standby.in_recovery != 1 || own.replay_parameters.front() == 0) return {};
  // A replaced primary is on an earlier timeline than the current one.
  const shmem::Observation* primary = nullptr;
  for (const shmem::Observation& other : others) {
    const bool is_primary = other.in_recovery == 0 && other.system == standby.system &&
                            other.replication.replay_parameters.front() != 0;
    if (is_primary && (primary == nullptr || other.timeline > primary->timeline)) primary = &other;
  }
  if (primary == nullptr || primary->timeline < standby.timeline)
    return std::string(own.replay_paused ? kUnexplainedPause : "");
  return parameter_obstacle(own, primary->replication);
}

std::string parameter_obstacle(const shmem::ReplicationFacts& standby,
                               const shmem::ReplicationFacts& primary) {
  for (std::size_t i = 0; i < shmem::kReplayParameters.size(); ++i) {
    const std::int32_t needed = primary.replay_parameters.at(i);
    if (standby.replay_parameters.at(i) < needed)
      return fmt::format("cannot replay, because its {} is {} and the primary's is {}. Raise it, "
                         "and restart that standby",
                         shmem::kReplayParameters.at(i), standby.replay_parameters.at(i), needed);
  }
  return {};
}

} // namespace weir::health
