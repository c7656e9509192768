#include "child/admin/show_cache.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/config/effective.h"

namespace weir::admin {

Rowset show_cache(const config::Config& config, const shmem::CacheTotals& totals) {
  Rowset out;
  out.columns = {{"num_cache_hits", kInt8},
                 {"num_selects", kInt8},
                 {"cache_hit_ratio"},
                 {"num_hash_entries", kInt8},
                 {"used_hash_entries", kInt8},
                 {"num_cache_entries", kInt8},
                 {"used_cache_entries_size", kInt8},
                 {"free_cache_entries_size", kInt8},
                 {"fragment_cache_entries_size", kInt8}};
  if (!config::caches_results(config)) {
    out.add(0, 0, "0.00", 0, 0, 0, 0, 0, 0);
    return out;
  }
  const std::uint64_t lookups = std::max<std::uint64_t>(totals.hits + totals.misses, 1);
  const double ratio = static_cast<double>(totals.hits) / static_cast<double>(lookups);
  const auto size = static_cast<std::uint64_t>(config.memqcache_total_size);
  out.add(totals.hits, totals.misses, fmt::format("{:.2f}", ratio), config.memqcache_max_num_cache,
          totals.entries, totals.entries, totals.bytes, size - std::min(size, totals.bytes), 0);
  return out;
}

} // namespace weir::admin
