#include "tools/rejoin/disk_space.h"

#include <map>

namespace weir::rejoin {

std::optional<Shortage> first_shortage(const std::vector<DiskStep>& steps) {
  std::map<std::uint64_t, Shortage> totals;
  for (const auto& [disk, written, freed] : steps) {
    Shortage& total = totals.emplace(disk.device, Shortage{{}, 0, disk.available}).first->second;
    total.path = disk.path;
    total.needed += written;
    total.available += freed;
    if (total.needed > total.available) return total;
  }
  return std::nullopt;
}

} // namespace weir::rejoin
