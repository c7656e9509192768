// The codes and explanations of routing decisions, by their number in shared memory.
#pragma once

#include "common/admin/show_backend_stats.h"

namespace weir::monitor {

inline constexpr admin::ReasonText kRouteReasons[] = {
#define REASON(name, text) {#name, text},
#include "common/shmem/views/reasons.def"
#undef REASON
};
static_assert(std::size(kRouteReasons) <= shmem::kMaxReasons);

} // namespace weir::monitor
