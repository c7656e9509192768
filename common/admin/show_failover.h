// SHOW POOL_FAILOVER: what happens when the primary fails.
#pragma once

#include <string_view>

#include "common/admin/rowset.h"
#include "common/shmem/layout.h"

namespace weir::admin {

std::string_view failover_mode_name(shmem::FailoverMode mode);
// Points into `status` or to a constant.
std::string_view failover_detail(const shmem::FailoverStatus& status);
// Whether a failover now would lose acknowledged commits: "none", "possible: CAUSE" or "unknown".
std::string failover_data_loss(const shmem::FailoverStatus& status);

Rowset show_failover(const shmem::FailoverStatus& status);

} // namespace weir::admin
