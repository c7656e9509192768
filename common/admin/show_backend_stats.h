// SHOW POOL_BACKEND_STATS and SHOW POOL_ROUTE_STATS: what was sent where, and why. Pure: values in,
// rows out.
#pragma once

#include <span>

#include "common/admin/rowset.h"
#include "common/shmem/counters/statement_counts.h"
#include "common/shmem/views/node_view.h"

namespace weir::admin {

// Pgpool-II's columns. Counts are since pgweir started, over all children; a statement counts where
// it is sent, also if it fails, and again if it is run again elsewhere.
// One row a node id. TOTALS by node id; STREAMING as in show_nodes().
Rowset show_backend_stats(const shmem::NodeView& nodes, std::span<const shmem::NodeTotals> totals,
                          bool streaming);

// node_id, hostname, port, role, reason, decisions, dry_runs, explanation.
// One row for each node and reason that was ever counted there.
Rowset show_route_stats(const shmem::NodeView& nodes, std::span<const shmem::NodeTotals> totals,
                        bool streaming);

} // namespace weir::admin
