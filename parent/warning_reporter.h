// Finds the faults of shmem/warnings.h, publishes them, and logs each change.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/findings.h"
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
  std::optional<findings::Finding> shortage() const;
};

struct WarningFacts {
  std::optional<StateDisk> disk;
  shmem::ClusterFindings cluster;
  std::string vip;
  std::string pending_restart; // the parameters' names
  // See server_defaults.h. By node; empty for a node that is out of service.
  std::vector<std::string> defaults{};
  int primary = -1;
  std::string file_refusal{}; // FileWatcher::refusal()
  std::string vip_obstacle{};
};
// Pure.
shmem::Warnings find_warnings(const WarningFacts& facts);

class WarningReporter {
public:
  // Call it about once a second.
  void look(const config::Config& config, shmem::Mapping& mapping, std::string pending_restart,
            std::string file_refusal);

private:
  shmem::Warnings last_{};
};

} // namespace weir::parent
