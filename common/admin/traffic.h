// The figures of SHOW STATS and log_stats.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "common/shmem/counters/database_counts.h"

namespace weir::admin {

// Of one database, over all children.
struct DatabaseTraffic {
  std::string database;
  shmem::TrafficSums totals{};
  shmem::TrafficSums recent{};                      // since the last full period began
  std::array<double, shmem::kTrafficKinds> rates{}; // the same, per second
  shmem::PinSums pins{};                            // by admin::Pin
};
// Adds what TABLE, of one child's slot, has counted up to NOW_MS; sorted by database.
void add_traffic(std::vector<DatabaseTraffic>& into, const shmem::DatabaseTable& table,
                 std::int64_t now_ms);

DatabaseTraffic sum_of(const std::vector<DatabaseTraffic>& databases);
// Counts and bytes per second; times per transaction, query or assignment.
std::uint64_t average(const DatabaseTraffic& traffic, std::size_t kind);
// The line for log_stats.
std::string stats_line(const std::vector<DatabaseTraffic>& traffic);

} // namespace weir::admin
