// Durations in fixed buckets, for metrics. One process adds, and any process reads.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace weir::shmem {

// Inclusive upper bounds in microseconds. One more bucket holds the rest.
inline constexpr std::array<std::uint64_t, 16> kBucketBounds = {
    250,     500,     1'000,   2'500,     5'000,     10'000,    25'000,     50'000,
    100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000, 60'000'000};
using BucketCounts = std::array<std::uint64_t, kBucketBounds.size() + 1>;

// For a count that only one process writes, so that it needs no locked instruction.
inline void add_as_owner(std::atomic<std::uint64_t>& count, std::uint64_t amount = 1) {
  count.store(count.load(std::memory_order_relaxed) + amount, std::memory_order_relaxed);
}

template <std::size_t N>
void add_counts(std::array<std::uint64_t, N>& sums,
                const std::array<std::atomic<std::uint64_t>, N>& counts) {
  for (std::size_t i = 0; i < N; ++i) sums[i] += counts[i].load(std::memory_order_relaxed);
}

class Histogram {
public:
  void add(std::uint64_t microseconds) {
    std::size_t bucket = 0;
    while (bucket < kBucketBounds.size() && microseconds > kBucketBounds[bucket]) ++bucket;
    add_as_owner(counts_[bucket]);
  }
  void add_to(BucketCounts& sums) const { add_counts(sums, counts_); }

private:
  std::array<std::atomic<std::uint64_t>, kBucketBounds.size() + 1> counts_{};
};

} // namespace weir::shmem
