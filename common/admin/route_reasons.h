// The codes and explanations of routing decisions, by their number in shared memory.
#pragma once

#include <iterator>
#include <string_view>

#include "common/shmem/counters/statement_counts.h"

namespace weir::admin {

// A reason as lb names it; its place in the list is its number.
struct ReasonText {
  std::string_view name;
  std::string_view text;
};

inline constexpr ReasonText kRouteReasons[] = {
#define REASON(name, text) {#name, text},
#include "common/shmem/views/reasons.def"
#undef REASON
};
static_assert(std::size(kRouteReasons) <= shmem::kMaxReasons);

} // namespace weir::admin
