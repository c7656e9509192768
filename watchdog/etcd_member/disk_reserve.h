// Disk space that is set aside in a file, and freed when the disk is full. A pair needs the etcd of
// both members for a failover, and etcd exits when it cannot write.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/clock.h"

namespace weir::watchdog {

class DiskReserve {
public:
  explicit DiskReserve(const std::string& folder) : folder_(folder), file_(folder + "/reserve") {}
  // Call it several times a second.
  void update(Monotonic now);

private:
  static constexpr std::uint64_t kMegabyte = 1U << 20U;
  static constexpr std::uint64_t kSize = 80 * kMegabyte; // etcd's log has files of 64 MB
  static constexpr std::uint64_t kFreeBelow = 16 * kMegabyte;
  static constexpr std::uint64_t kTakeAbove = 2 * kSize;

  std::string folder_;
  std::string file_;
  Monotonic retry_at_{};
};

} // namespace weir::watchdog
