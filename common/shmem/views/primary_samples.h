// The primary's latest WAL positions, for children that compare a connection's server with them.
// Health samples the primary. If it has no login, one child does so with a client's. Times are
// microseconds of the monotonic clock. All zeros is a valid initial state.
#pragma once

#include <atomic>
#include <cstdint>

#include "common/shmem/published.h"

namespace weir::shmem {

struct PrimaryPosition {
  std::int64_t sent_at_us = 0; // when the query was sent
  std::uint64_t inserted = 0;
  std::uint64_t committed = 0; // includes every commit; 0 if the server may have been replaced
  std::uint64_t flushed = 0;
  std::uint64_t replayable = 0; // `flushed` if that is known to end a record, otherwise 0
  std::uint64_t xmax = 0;       // of its snapshot
  std::uint32_t timeline = 0;
  std::int64_t duration_us = 0; // of the query
};

struct PrimarySamples {
  Published<PrimaryPosition> by_health;
  Published<PrimaryPosition> by_child;
  std::atomic<int> sampling_child;       // its slot plus one; only this child writes by_child
  std::atomic<std::int64_t> wanted_us;   // that child must send a sample after this time
  std::atomic<std::int64_t> retry_at_us; // not 0 while the children's samples fail
  std::atomic<bool> child_has_sampled;
};

} // namespace weir::shmem
