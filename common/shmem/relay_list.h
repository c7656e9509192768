// The processes of earlier programs that still relay connections after an upgrade, the oldest
// first. Writer: the parent.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct RelayList {
  struct Row {
    std::int32_t pid = 0;
    std::uint32_t connections = 0;
    std::int64_t since = 0; // epoch seconds
    FixedText<32> release;
  };
  std::size_t count = 0;
  std::array<Row, 1024> rows{};

  std::span<const Row> listed() const {
    return std::span(rows).first(std::min(count, rows.size()));
  }
};

} // namespace weir::shmem
