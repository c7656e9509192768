// Whether a standby could replay all of its WAL, which a promotion requires (rule 59). Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/observations.h"

namespace weir::health {

inline constexpr std::string_view kUnexplainedPause =
    "has paused its replay, possibly for a parameter that is too low. See its log";

// The last observations of the first `count` nodes, other than `node`, that found a writable
// server.
std::vector<shmem::Observation> writable_others(const shmem::Observations& observations, int node,
                                                int count);

// Completes "node 1 ...", with the remedy. Empty if nothing is wrong. `others` are the last
// observations of the other nodes, also of those that are down.
//
// A pause by pg_wal_replay_pause() is no obstacle, because a promotion ends it. But it looks the
// same as one that a parameter has caused, so it counts while the primary's values are unknown.
std::string replay_obstacle(const shmem::Observation& standby,
                            std::span<const shmem::Observation> others);

// The same for a standby and its primary, whose parameters are both known.
std::string parameter_obstacle(const shmem::ReplicationFacts& standby,
                               const shmem::ReplicationFacts& primary);

} // namespace weir::health
