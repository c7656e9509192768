// Whether the standbys that answer must have every acknowledged commit of a lost primary. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "cluster/synchronous/replica.h"
#include "cluster/synchronous/synchronous_set.h"
#include "common/shmem/observations.h"

namespace weir::cluster {

// A promotion of this standby would keep the WAL of `timeline` up to `lsn`. This decides both which
// standby may confirm commits and which may be promoted (rule 54).
inline bool would_keep(const StandbyWal& standby, std::uint32_t timeline, std::uint64_t lsn) {
  return standby.timeline == timeline && standby.lsn >= lsn && !standby.has_recovery_target;
}
inline StandbyWal wal_of(const shmem::Observation& standby) {
  return {standby.timeline, standby.lsn, standby.replication.has_recovery_target};
}

// Whether a timeline that begins at `fork` lacks commits. Its standby had `received` WAL up to the
// first position, and `confirmed` is the end of a record that a commit may have waited for.
bool lacks_commits(std::uint64_t fork, std::uint64_t received, std::uint64_t confirmed);

// For synchronous_mode.
struct CommitProof {
  std::string gap;         // why there is no proof; empty if there is one
  bool is_pending = false; // the next health checks may close the gap
  StandbyNames names;
  std::uint32_t timeline = 0;
  std::uint64_t lsn = 0; // no acknowledged commit is beyond it

  bool covers(const shmem::Observation& standby) const;
};

// `timeline` is the primary's. Positions from before `fresh_since_ms` do not count, except those of
// the `failed` candidates that are down: they were read after the primary had been fenced.
CommitProof prove_commits(const SynchronousSet& set, std::uint32_t timeline,
                          const std::vector<shmem::Observation>& seen, std::int64_t fresh_since_ms,
                          std::span<const int> failed = {});

// For a list that the operator manages. If a commit needs W confirmations, W silent standbys may be
// the only ones that have it. Returns one of those, or -1.
int silent_confirmer(const std::vector<shmem::Observation>& seen, int primary);

} // namespace weir::cluster
