// One child's use of service connections. The child writes it and all children read it; see
// common/ledger/service_budget.h. Times are monotonic microseconds, and 0 means none.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace weir::shmem {

struct ServiceRow {
  static constexpr std::size_t kUses = 2;

  std::atomic<std::int64_t> updated_at; // 0: the rest of the row does not count
  std::atomic<std::int64_t> idle_since; // of the least recently used connection
  std::array<std::atomic<std::int64_t>, kUses> waiting_since;
  std::array<std::atomic<std::int32_t>, kUses> held;
};

} // namespace weir::shmem
