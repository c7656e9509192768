// Finds the faults of shmem/warnings.h, publishes them, and logs each change.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::parent {

// The file system that has the status file, or the managed etcd's data if that has less space.
struct StateDisk {
  std::string directory;
  std::uint64_t free_bytes = 0;
  bool has_etcd = false;

  // Nothing if this instance stores no state, or the directory cannot be examined.
  static std::optional<StateDisk> of(const config::Config& config);
  shmem::DiskSpace space() const;
  // Unless there is enough space. It has no final period.
  std::string shortage() const;
};

struct WarningFacts {
  std::optional<StateDisk> disk;
  shmem::ClusterFindings cluster;
  std::string vip;
  std::string pending_restart; // the parameters' names
};
// Pure.
shmem::Warnings find_warnings(const WarningFacts& facts);

class WarningReporter {
public:
  // Call it about once a second.
  void look(const config::Config& config, shmem::Mapping& mapping, std::string pending_restart);

private:
  shmem::Warnings last_{};
};

} // namespace weir::parent
