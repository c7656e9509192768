// One child's part of the query cache, for the statistics and for sharing memqcache_total_size.
#pragma once

#include <atomic>
#include <cstdint>

namespace weir::shmem {

// Only the slot's child writes it, and the parent when that child is gone.
struct CacheRow {
  // These two outlive the child.
  std::atomic<std::uint64_t> hits{0};
  std::atomic<std::uint64_t> misses{0};
  std::atomic<std::uint64_t> entries{0};
  std::atomic<std::uint64_t> bytes{0};
  std::atomic<bool> in_use{false}; // the child claims a share of the memory
};

struct CacheTotals {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  std::uint64_t children = 0; // in use

  void add(const CacheRow& row) {
    hits += row.hits;
    misses += row.misses;
    entries += row.entries;
    bytes += row.bytes;
    children += row.in_use ? 1U : 0U;
  }
};

} // namespace weir::shmem
