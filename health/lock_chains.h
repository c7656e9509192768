// Finds the holder behind each wait for a lock. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/lock_waits.h"

namespace weir::health {

// A session that waits for a lock, or that another waits for.
struct LockSession {
  enum class Wait : std::uint8_t { None, Table, Other };
  std::int32_t pid = 0;
  Wait wait = Wait::None;
  std::int32_t blocker = 0; // of a waiter: one that holds the lock, or else one before it in line
  std::int64_t age_ms = 0;  // of a waiter's statement, or as in shmem::LockWaits::Queue
  std::string name{};
  std::string state{};
  std::string statement{};
};

// Without checked_at_ms.
shmem::LockWaits follow_lock_chains(const std::vector<LockSession>& sessions);

// `sql` without its leading comments, and only up to its first constant or further comment, since
// these may be secret. It is one line.
std::string statement_without_values(std::string_view sql);

} // namespace weir::health
