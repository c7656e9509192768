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
  bool has_writes_without_vip = false;
};

// Finds writes through a member that does not hold the virtual IP. Pure. Times are monotonic.
class StrayWrites {
public:
  // The clients of a former holder may finish their requests.
  static constexpr std::int64_t kGraceMs = 5'000;
  static constexpr std::int64_t kShownMs = 300'000;

  // True for kShownMs after such a write. `written_at_ms` is 0 if there was no write.
  bool update(bool holds_vip, std::int64_t written_at_ms, std::int64_t now_ms) {
    if (holds_vip) held_until_ms_ = now_ms + kGraceMs;
    if (written_at_ms > held_until_ms_) stray_at_ms_ = written_at_ms;
    return stray_at_ms_ != 0 && now_ms - stray_at_ms_ < kShownMs;
  }

private:
  std::int64_t held_until_ms_ = 0;
  std::int64_t stray_at_ms_ = 0;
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
  StrayWrites stray_writes_;
};

} // namespace weir::parent
