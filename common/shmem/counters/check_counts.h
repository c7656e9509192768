// The health checks of one node since pgweir started. Written by health alone (see observations.h).
#pragma once

#include <cstdint>

namespace weir::shmem {

// A check is one question and its repetitions while it fails: it ends with a good answer or as a
// failure.
struct CheckCounts {
  std::uint64_t total = 0;
  std::uint64_t good = 0;
  std::uint64_t failed = 0;
  std::uint64_t retries = 0;
  std::uint32_t most_retries = 0; // of one check
  std::uint32_t most_ms = 0;      // of a check that ended well or badly, its repetitions included
  std::uint32_t least_ms = 0;
  std::uint64_t sum_ms = 0;
  std::int64_t last = 0; // epoch seconds, 0: never
  std::int64_t last_good = 0;
  std::int64_t last_failed = 0;
};

} // namespace weir::shmem
