// The one test that a server must pass to become the primary, whoever has promoted it (rule 69):
// its history includes the confirmed position, and all WAL that was seen on any standby. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/enum_text.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// What the last primary's successor must have.
struct RequiredWal {
  std::uint64_t system = 0;
  std::uint32_t timeline = 0; // 0: there is no record of a primary, and `lsn` is from the standbys
  ServerId server = 0;
  std::uint64_t lsn = 0;
  std::int64_t seen_at_ms = 0; // when a check found `lsn`, on the monotonic clock

  bool is_of(const shmem::Observation& seen) const {
    return seen.started_at == server && seen.timeline == timeline && seen.system == system;
  }
};

struct ClusterSight {
  const shmem::NodeView& view;
  const std::vector<shmem::Observation>& seen; // one for each node
  RequiredWal required;
  int last_primary = -1;
  bool is_alone = false; // the other member of the pair cannot be reached
  // A check of a standby from before this time may have missed WAL. 0: any check will do.
  std::int64_t fresh_since_ms = 0;
  bool follows_patroni = false; // its API names the primary
};

// `required`, raised by what the checks have found.
RequiredWal raised(const ClusterSight& sight);

enum class Fitness : std::uint8_t {
  Fit,
  AwaitsStandbys,
  AwaitsOwnCheck, // it may have sent the standbys the WAL that it seems to lack
  LacksWal,
  LacksEvidence, // there is no record, and a silent node may be the primary
  LacksPeer,     // the other member may still use the last primary
};
BOOST_DESCRIBE_ENUM(Fitness, Fit, AwaitsStandbys, AwaitsOwnCheck, LacksWal, LacksEvidence,
                    LacksPeer)

// `node` is writable.
Fitness fitness_of(int node, const ClusterSight& sight);
// For the node table. Empty if the node is fit.
std::string unfit_reason(int node, Fitness fitness, const ClusterSight& sight);

// What is known to be lost if the standby `node` is promoted; empty if nothing is.
std::string promotion_loss(int node, const ClusterSight& sight);

// The standbys that have WAL that the writable `node` lacks.
std::vector<int> standbys_ahead_of(int node, const ClusterSight& sight);

} // namespace weir::cluster
