// Whether a sequence of copies and deletions fits on its file systems. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::rejoin {

struct Disk {
  std::string path; // for messages
  std::uint64_t device = 0;
  std::uint64_t available = 0; // before the first step
};

struct DiskStep {
  Disk disk;
  std::uint64_t written = 0;
  std::uint64_t freed = 0;
};

struct Shortage {
  std::string path;
  std::uint64_t needed = 0;
  std::uint64_t available = 0;
};

// The first step that fills its file system, with the totals up to that step.
std::optional<Shortage> first_shortage(const std::vector<DiskStep>& steps);

} // namespace weir::rejoin
