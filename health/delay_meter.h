// The primary's position and what standbys have replayed, at their times -> how far each standby is
// behind. Pure: times are handed in, in microseconds of one monotonic clock.
//
// A standby's sample is compared with an answer of the primary that was asked for later, so that
// what the standby has replayed cannot be ahead of it: if it is, the standby follows somebody else,
// and its delay is not known. For the time the meter remembers where the primary was at which
// moment. That gives two bounds which hold whatever the servers' clocks say and however long
// nothing was written: a standby that has replayed all that the primary had written at some moment
// is at most as far behind as that moment is ago, and one that has not, at least.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "common/base/wal_history.h"
#include "common/shmem/views/replication_delay.h"

namespace weir::health {

struct StandbySample {
  std::uint64_t replayed = 0;
  std::int64_t asked = 0;
  std::int64_t answered = 0;
  // since the last commit that it has replayed, by its clock; -1: not told
  std::int64_t commit_age = -1;
};

class DelayMeter {
public:
  struct Measured {
    int node = -1;
    shmem::ReplicationDelay delay;
  };
  // Of a node, as the primary says in pg_stat_replication; -1: not told.
  using ReplayLag = std::function<std::int64_t(int node)>;

  // Everything is measured anew: there is another primary.
  void clear();
  // Compared with the primary's next answer that fits; a newer one of the same node takes its
  // place.
  void standby_answered(int node, const StandbySample& sample) { waiting_[node] = sample; }
  // A sample waits for an answer of the primary.
  bool waiting() const { return !waiting_.empty(); }
  // What can be told now. Samples that came after ASKED go on waiting.
  std::vector<Measured> primary_answered(std::uint64_t lsn, std::int64_t asked,
                                         std::int64_t answered, const ReplayLag& replay_lag);

private:
  shmem::ReplicationDelay measure(const StandbySample& sample, std::uint64_t lsn,
                                  std::int64_t replay_lag) const;

  WalHistory history_;
  std::map<int, StandbySample> waiting_;
};

} // namespace weir::health
