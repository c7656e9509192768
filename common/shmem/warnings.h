// The problems that the parent publishes.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/enum_text.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// Of the file system that has pgweir's state.
enum class DiskSpace : std::uint8_t { Enough, Low, Full };
BOOST_DESCRIBE_ENUM(DiskSpace, Enough, Low, Full)

// What only the parent can find: the messages of the first rows of findings.def, by findings::Kind.
// Empty: that fault is absent.
using Warnings = std::array<FixedText<600>, 12>;

// All problems, including those, for SHOW WARNINGS. Critical ones come first.
struct ProblemList {
  struct Row {
    FixedText<16> level;
    FixedText<32> code;
    FixedText<976> message;
  };
  std::size_t count = 0; // also of those that do not fit
  std::array<Row, 64> rows{};
};

} // namespace weir::shmem
