// Decides when the sampler must make the primary flush its WAL. Pure. Times are in microseconds.
//
// A sample's insert position includes the WAL of open transactions, which the primary may keep in
// memory for 15 s. No standby can reach that position until then. Under load the next commit
// flushes it, so a flush is forced only for a position that has waited for kPatience.
#pragma once

#include <cstdint>

namespace weir::health {

class UnflushedWal {
public:
  static constexpr std::int64_t kPatience = 250'000;

  // A read may wait for this position.
  void need(std::uint64_t lsn, std::int64_t now) { latest_ = {lsn, now}; }
  // Call for each sample, after need().
  void on_flushed(std::uint64_t lsn) {
    if (latest_.lsn <= lsn) latest_ = {};
    if (earliest_.lsn <= lsn) earliest_ = latest_;
  }

  bool is_pending() const { return earliest_.lsn != 0; }
  // The position that has waited too long, or 0.
  std::uint64_t overdue(std::int64_t now) const {
    return now - earliest_.since >= kPatience ? earliest_.lsn : 0;
  }

private:
  struct Position {
    std::uint64_t lsn = 0; // 0: none
    std::int64_t since = 0;
  };
  Position earliest_;
  Position latest_; // a flush of the earliest need not include it
};

} // namespace weir::health
