// The latest server that a connection to each node has led to, apart from the health check's own
// connections. The children and the WAL sampler write it, and health reads it. Times are
// milliseconds of the monotonic clock. All zeros is a valid initial state.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "common/base/atomic_max.h"
#include "common/base/server_identity.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct ServerReport {
  ServerId server = 0;
  bool in_recovery = false;
  std::int64_t asked_at = 0; // when the query was sent; 0: there is no report
};

class ServerReports {
public:
  // Ignores a report that is older than the stored one. True if the server or its role is new.
  bool report(int node, const ServerReport& report) {
    Row& row = rows_.at(static_cast<std::size_t>(node));
    if (report.asked_at < row.asked_at) return false;
    const std::int64_t packed = 2 * report.server + (report.in_recovery ? 1 : 0);
    const bool changed = row.packed.exchange(packed) != packed;
    raise_to(row.asked_at, report.asked_at);
    return changed;
  }
  // During a concurrent report() the time may be too early, but not too late.
  ServerReport latest(int node) const {
    const Row& row = rows_.at(static_cast<std::size_t>(node));
    const std::int64_t asked_at = row.asked_at;
    const std::int64_t packed = row.packed;
    return {packed / 2, packed % 2 != 0, asked_at};
  }

  // True for one caller in each `period`, which then queries the node's role.
  bool claim_query(int node, std::int64_t now, std::int64_t period) {
    std::atomic<std::int64_t>& last = rows_.at(static_cast<std::size_t>(node)).queried_at;
    std::int64_t seen = last;
    return now - seen >= period && last.compare_exchange_strong(seen, now);
  }

private:
  struct Row {
    std::atomic<std::int64_t> packed; // the server and its role, so that they change together
    std::atomic<std::int64_t> asked_at;
    std::atomic<std::int64_t> queried_at;
  };
  std::array<Row, kMaxNodes> rows_{};
};

} // namespace weir::shmem
