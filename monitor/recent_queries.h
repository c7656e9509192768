// The latency and the errors of a node's queries over some time. Pure.
#pragma once

#include <cstdint>

#include "common/shmem/counters/histogram.h"

namespace weir::monitor {

inline constexpr std::int64_t kWindowSeconds = 60;

struct RecentQueries {
  shmem::BucketCounts times{};
  std::uint64_t total_us = 0;
  std::uint64_t errors = 0;

  std::uint64_t count() const;
  // These three are 0 without queries.
  double mean_seconds() const;
  // Interpolated within its bucket, as Prometheus's histogram_quantile() does.
  double p99_seconds() const;
  double error_ratio() const;
};

} // namespace weir::monitor
