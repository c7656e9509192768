// When the WAL sampler sends each node's next query. Pure. Times are in microseconds.
#pragma once

#include <cstdint>

namespace weir::health {

// The children's requests. Each is a time that a sample must follow.
struct SampleDemand {
  std::int64_t write = 0;
  std::int64_t read = 0;
  std::int64_t barrier = 0;      // reads are waiting for this one
  std::int64_t period = 0;       // between samples for the first two
  std::int64_t replay_delay = 0; // a read that needs a new position waits this long anyway
};

inline constexpr std::int64_t kIdleSamplePeriod = 1'000'000;

// 50 ms, or 5 ms if a read has found a standby behind a write in the last second.
std::int64_t sample_period(std::int64_t missed_at, std::int64_t now);

// `reads`: how many waited for the sample that was sent at `sent_at`. Between samples that serve
// several reads there is a gap, which limits the load on the primary at any rate of reads.
std::int64_t primary_due(const SampleDemand& demand, std::int64_t sent_at, std::uint32_t reads);

struct StandbyProgress {
  std::int64_t sent_at = 0;
  std::int64_t flush_horizon = 0;
  std::int64_t write_horizon = 0;
  std::int64_t lacks_since = 0; // a flushed position; 0 if it lacks none
  std::int64_t delay = 0;       // see ReplayDelay
};

// `sampled_at`: of the primary's latest sample.
std::int64_t standby_due(const SampleDemand& demand, const StandbyProgress& standby,
                         std::int64_t sampled_at);
// While the primary cannot be sampled, the standbys' own positions take its place.
std::int64_t standby_due_in_outage(const SampleDemand& demand, std::int64_t sent_at);

} // namespace weir::health
