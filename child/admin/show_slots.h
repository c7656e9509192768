// SHOW POOL_PROCESSES and POOL_POOLS with Pgpool-II's rows. It has a fixed slot for each client
// and each server connection, and its tools compute utilization from the used and the free rows.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "common/admin/rowset.h"
#include "common/admin/show_processes.h"

namespace weir::admin {

// Free rows are added only while a result is smaller, because any client can ask for it.
inline constexpr std::size_t kMaxSlotRows = 10'000;

// One row for each client, then free rows up to `client_limit`. Each has the ID of a child process.
Rowset show_client_slots(std::span<const ProcessFacts> processes, std::int64_t client_limit);

// One row for each server connection, then free rows up to each node's entry of `node_limits`.
Rowset show_server_slots(std::span<const ProcessFacts> processes,
                         std::span<const std::int32_t> node_limits);

} // namespace weir::admin
