#include "cluster/nodes/named_clients.h"

#include <fmt/ranges.h>

namespace weir::cluster {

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
