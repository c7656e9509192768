#include "child/admin/show_slots.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "child/admin/projection.h"
#include "common/admin/show_pools.h"

namespace weir::admin {

Rowset show_client_slots(std::span<const ProcessFacts> processes, std::int64_t client_limit) {
  Rowset out = show_processes({});
  std::vector<Row> free_rows;
  for (const ProcessFacts& process : processes) {
    std::map<std::int32_t, std::vector<shmem::BackendRow>> held;
    for (const shmem::BackendRow& backend : process.backends) {
      if (backend.client_connected) held[backend.session].push_back(backend);
    }
    // The row of the process as if it had no clients and no server connections.
    ProcessFacts slot{
        .pid = process.pid, .started_at = process.started_at, .served = process.served};
    free_rows.push_back(std::move(show_processes({&slot, 1}).rows.front()));
    cell_of(out, free_rows.back(), "pool_counter") = "";
    for (const shmem::SessionRow& session : process.sessions) {
      slot.sessions = {session};
      slot.backends = std::move(held[session.slot]);
      out.rows.push_back(std::move(show_processes({&slot, 1}).rows.front()));
    }
  }
  const auto slots = static_cast<std::size_t>(
      std::clamp<std::int64_t>(client_limit, 0, static_cast<std::int64_t>(kMaxSlotRows)));
  for (std::size_t i = 0; !free_rows.empty() && out.rows.size() < slots; ++i)
    out.rows.push_back(free_rows[i % free_rows.size()]);
  return out;
}

Rowset show_server_slots(std::span<const ProcessFacts> processes,
                         std::span<const std::int32_t> node_limits) {
  Rowset out = show_pools(processes);
  if (processes.empty()) return out;
  std::vector<std::int64_t> unused(node_limits.begin(), node_limits.end());
  for (const ProcessFacts& process : processes) {
    for (const shmem::BackendRow& backend : process.backends) {
      const auto node = static_cast<std::size_t>(backend.node);
      if (node < unused.size()) --unused[node];
    }
  }
  // Each round gives the next child one free pool, with a row for each node that has room.
  const std::int64_t rounds = unused.empty() ? 0 : std::ranges::max(unused);
  for (std::size_t round = 0; std::cmp_less(round, rounds); ++round) {
    const ProcessFacts& process = processes[round % processes.size()];
    const std::size_t pool_id = process.backends.size() + round / processes.size();
    for (std::size_t node = 0; node < unused.size(); ++node) {
      if (out.rows.size() >= kMaxSlotRows) return out;
      if (std::cmp_less(round, unused[node]))
        out.rows.push_back(free_pool_row(process, pool_id, node));
    }
  }
  return out;
}

} // namespace weir::admin
