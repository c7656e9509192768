#include "monitor/recent_queries.h"

#include <algorithm>
#include <numeric>

namespace weir::monitor {

std::uint64_t RecentQueries::count() const {
  return std::accumulate(times.begin(), times.end(), std::uint64_t{0});
}

double RecentQueries::mean_seconds() const {
  return count() == 0 ? 0 : static_cast<double>(total_us) / 1e6 / static_cast<double>(count());
}

double RecentQueries::p99_seconds() const {
  if (count() == 0) return 0;
  double rank = 0.99 * static_cast<double>(count());
  double lower = 0;
  for (std::size_t i = 0; i < shmem::kBucketBounds.size(); ++i) {
    const double upper = static_cast<double>(shmem::kBucketBounds[i]) / 1e6;
    const auto in_bucket = static_cast<double>(times[i]);
    if (rank <= in_bucket) return lower + (upper - lower) * rank / in_bucket;
    rank -= in_bucket;
    lower = upper;
  }
  return lower;
}

double RecentQueries::error_ratio() const {
  // A query that ends with its connection has an error, but no time.
  return errors == 0 ? 0
                     : static_cast<double>(errors) / static_cast<double>(std::max(count(), errors));
}

} // namespace weir::monitor
