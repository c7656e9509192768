// A standby, as the decisions about replication see it.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/replication_facts.h"

namespace weir::cluster {

// What a standby itself has reported about its WAL.
struct StandbyWal {
  std::uint32_t timeline = 0;
  std::uint64_t lsn = 0;
  bool has_recovery_target = false;
};

struct Replica {
  int node = -1;
  bool up = false;        // it answers and follows the primary
  bool candidate = false; // the operator allows its automatic promotion
  shmem::ReplicationFacts facts;
  bool drained = false; // it may be stopped at any time
  shmem::NodeStatus status = shmem::NodeStatus::Up;
  Monotonic asked_at{}; // for the rest
  bool streams = false;
  StandbyWal wal = {};
  std::optional<std::string> site = {}; // only if the nodes are in several sites
  bool is_local = false;                // and it is in the primary's

  // It can become a synchronous standby of a new primary within moments.
  bool may_follow() const {
    return candidate && status == shmem::NodeStatus::Up && !facts.follows_late();
  }
  std::string name() const { return std::string(facts.name.view()); }
};
using Replicas = std::vector<Replica>;

// It streams from another standby, so the primary's sender of that name is not this node.
inline bool cascades(const Replica& replica, const Replicas& all) {
  return std::ranges::any_of(all, [name = ' ' + replica.name() + ' '](const Replica& other) {
    return other.status == shmem::NodeStatus::Up &&
           other.facts.downstream.view().find(name) != std::string_view::npos;
  });
}

} // namespace weir::cluster
