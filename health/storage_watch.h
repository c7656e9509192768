// Tells stalled storage from slow storage, on which the WAL still advances (rule 59). Pure.
#pragma once

#include <cstdint>
#include <utility>

namespace weir::health {

class StorageWatch {
public:
  // Call with each health check of a server, which has written WAL up to `lsn`. Returns for how
  // many milliseconds transactions have waited for the disk while the WAL stood still.
  std::int64_t checked(bool waits_for_storage, std::uint64_t lsn, std::int64_t checked_at_ms) {
    const bool has_moved = std::exchange(lsn_, lsn) != lsn;
    const bool has_waited = std::exchange(waits_, waits_for_storage);
    if (has_moved || !has_waited || !waits_for_storage) since_ms_ = checked_at_ms;
    return checked_at_ms - since_ms_;
  }

private:
  std::uint64_t lsn_ = 0;
  bool waits_ = false;
  std::int64_t since_ms_ = 0;
};

} // namespace weir::health
