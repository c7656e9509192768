#include "cluster/nodes/child_work.h"

#include <fmt/ranges.h>

namespace weir::cluster {

bool all_children_are_quiet(shmem::Mapping& mapping, std::uint64_t epoch) {
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (row.pid != 0 && row.quiet_epoch.load(std::memory_order_acquire) < epoch) return false;
  }
  return true;
}

bool all_children_counted(shmem::Mapping& mapping, std::uint64_t epoch) {
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (row.pid != 0 && row.work_epoch.load(std::memory_order_acquire) < epoch) return false;
  }
  return true;
}

NodeWorkSum sum_work(shmem::Mapping& mapping, int node) {
  NodeWorkSum sum;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (row.pid == 0 || row.work_epoch == 0) continue;
    const shmem::NodeWork& work = row.work.at(static_cast<std::size_t>(node));
    sum.clients += work.clients;
    sum.pinned += work.pinned;
    sum.is_busy |= work.is_busy;
    if (const std::int32_t pid = work.server_pid; pid != 0) sum.server_pid = pid;
  }
  return sum;
}

std::string NamedClients::text() const {
  const std::string first = fmt::format("{}", fmt::join(names, "; "));
  return count > names.size() ? fmt::format("{}; and {} more", first, count - names.size()) : first;
}

NamedClients read_clients(shmem::Mapping& mapping, ChildList list) {
  NamedClients all;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    shmem::ClientList own;
    if (row.pid == 0 || row.work_epoch == 0 || !(row.*list).read(own)) continue;
    all.count += own.count;
    for (const auto& name : own.names) {
      if (!name.view().empty() && all.names.size() < own.names.size())
        all.names.emplace_back(name.view());
    }
  }
  return all;
}

std::string abandoned_note(const NamedClients& abandoned) {
  if (abandoned.count == 0) return {};
  const bool one = abandoned.count == 1;
  return fmt::format(". It gave up {} transaction{} that had only read, whose writes will fail: {}",
                     abandoned.count, one ? "" : "s", abandoned.text());
}

} // namespace weir::cluster
