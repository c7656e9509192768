// One counter for each node or each value of an enum. Any child adds, and any process reads.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace weir::shmem {

template <typename Index, std::size_t N> class SharedCounters {
public:
  void add(Index index) {
    counts_.at(static_cast<std::size_t>(index)).fetch_add(1, std::memory_order_relaxed);
  }
  std::uint64_t count(Index index) const {
    return counts_.at(static_cast<std::size_t>(index)).load(std::memory_order_relaxed);
  }

private:
  std::array<std::atomic<std::uint64_t>, N> counts_{};
};

} // namespace weir::shmem
