// SHOW POOL_POOLS. Pure: values in, rows out.
#pragma once

#include <cstdint>
#include <span>

#include "common/admin/rowset.h"
#include "common/admin/show_processes.h"

namespace weir::admin {

// Pgpool-II's columns and no others.
//
// One row for each server connection that is open. Pgpool-II shows its empty slots as well:
// children x max_pool x nodes rows; pgweir has no such slots. Connections of one child to one
// database for one user that lie on different nodes share a pool_id; with a second one to the same
// node another pool begins. The protocol is always 3.0 towards servers, and the statement is always
// empty: clients' texts stay out of shared memory. Any client can run the command, so it shows no
// other client's address.
Rowset show_pools(std::span<const ProcessFacts> processes);

// The row that Pgpool-II shows for an unused slot of a pool.
Row free_pool_row(const ProcessFacts& process, std::size_t pool_id, std::size_t node);

} // namespace weir::admin
