// Whether the children have finished their work on a primary that is held or gone.
#pragma once

#include <cstdint>

#include "common/base/clock.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

// After the timeout of a drain or switchover, the children and the other members get this long to
// abandon their anchors (shmem::NodeView::abandons_anchors), and to report what is left.
inline constexpr Milliseconds kAbandonTime{2000};

// `epoch` is that of the first node table in which the primary cannot be used. A child that has not
// seen that table may still begin a transaction.
inline bool all_children_are_quiet(shmem::Mapping& mapping, std::uint64_t epoch) {
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (row.pid != 0 && row.quiet_epoch.load(std::memory_order_acquire) < epoch) return false;
  }
  return true;
}

// Each child has counted its work by that node table or a later one.
inline bool all_children_counted(shmem::Mapping& mapping, std::uint64_t epoch) {
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (row.pid != 0 && row.work_epoch.load(std::memory_order_acquire) < epoch) return false;
  }
  return true;
}

} // namespace weir::cluster
