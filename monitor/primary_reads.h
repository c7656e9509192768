// Why reads ran on the primary, whichever node that was at the time. Pure.
#pragma once

#include "monitor/snapshot.h"

namespace weir::monitor {

struct PrimaryReads {
  std::string_view reason;
  std::string_view explanation;
  std::uint64_t count = 0;
};

// Since pgweir started. In the order of common/shmem/views/reasons.def.
std::vector<PrimaryReads> primary_reads(const Snapshot& now);

} // namespace weir::monitor
