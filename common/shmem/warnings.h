// Faults of this instance that no client notices yet. The parent finds them; SHOW WARNINGS, the
// status page and the metrics show them.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/enum_text.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// Of the file system that has pgweir's state.
enum class DiskSpace : std::uint8_t { Enough, Low, Full };
BOOST_DESCRIBE_ENUM(DiskSpace, Enough, Low, Full)

// The messages of the first rows of findings.def, by findings::Kind. Empty: that fault is absent.
using Warnings = std::array<FixedText<600>, 12>;

} // namespace weir::shmem
