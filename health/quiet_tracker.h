// Finds the period in which no transaction has ended on the primary. The end of any transaction
// that has written changes the snapshot. Pure. Times are in microseconds.
#pragma once

#include <cstdint>
#include <string>

#include "common/shmem/views/flush_history.h"
#include "common/shmem/views/wal_positions.h"

namespace weir::health {

class QuietTracker {
public:
  // The snapshot was taken between the sending of the sample and `answered_at`.
  shmem::QuietPeriod add(const shmem::PrimarySample& sample, std::int64_t answered_at) {
    // In another proxy's switchover, a read-only primary has been replaced already.
    if (sample.snapshot.empty() || sample.snapshot != snapshot_ || sample.read_only)
      since_ = answered_at;
    snapshot_ = sample.snapshot;
    return {since_, sample.sent_at_us};
  }

private:
  std::string snapshot_;
  std::int64_t since_ = 0;
};

} // namespace weir::health
