// SHOW POOL_HEALTH_CHECK_STATS. Pure: values in, rows out.
#pragma once

#include <span>

#include "common/admin/rowset.h"
#include "common/shmem/counters/check_counts.h"
#include "common/shmem/views/node_view.h"

namespace weir::admin {

// Pgpool-II's columns. Durations are in ms, those of checks with their repetitions. No check is
// ever skipped.
// One row a node id. COUNTS by node id; STREAMING as in show_nodes().
Rowset show_health_checks(const shmem::NodeView& nodes, std::span<const shmem::CheckCounts> counts,
                          bool streaming);

} // namespace weir::admin
