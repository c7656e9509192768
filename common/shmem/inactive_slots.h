// The inactive replication slots of one node that retain the most WAL. Writer: health.
#pragma once

#include <array>
#include <cstdint>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct InactiveSlots {
  struct Slot {
    FixedText<64> name; // empty: this entry and the later ones are unused
    std::int64_t retained_bytes = 0;
  };
  std::array<Slot, 16> largest{}; // in descending order
};

} // namespace weir::shmem
