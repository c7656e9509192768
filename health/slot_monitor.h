// Watches one node's inactive replication slots: when to query them, what to publish and when to
// warn. It never drops a slot. It has no clock and does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/observations.h"
#include "health/probe.h"

namespace weir::health {

class SlotMonitor {
public:
  static constexpr std::chrono::seconds kQueryPeriod{30};
  static constexpr std::chrono::hours kWarningPeriod{1};

  struct Report {
    shmem::InactiveSlots slots;
    std::vector<std::string> warnings;
  };

  // Whether the next check should query the slots.
  bool is_due(Monotonic now) const { return !queried_at_ || now - *queried_at_ >= kQueryPeriod; }
  void query_soon() { queried_at_.reset(); }

  // Call with each answer of the node. No value: the last report still holds. The report is empty
  // while the slots are unknown. A `warning_size` of 0 disables the warnings.
  std::optional<Report> answered(const ProbeAnswer& answer, std::int64_t warning_size,
                                 Monotonic now);

private:
  std::optional<Monotonic> queried_at_;
  std::map<std::string, Monotonic> warned_at_; // by slot name, within kWarningPeriod
};

} // namespace weir::health
