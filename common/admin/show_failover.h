// SHOW POOL_FAILOVER: what happens when the primary fails.
#pragma once

#include <string_view>
#include <vector>

#include "common/admin/rowset.h"
#include "common/shmem/layout.h"

namespace weir::admin {

std::string_view failover_mode_name(shmem::FailoverMode mode);
std::string_view failover_mode_text(shmem::FailoverMode mode);

std::vector<Column> failover_columns();
// `needs_peer`: this member of a pair is alone and cannot fence the other.
Rowset show_failover(shmem::FailoverMode mode, bool needs_peer);

} // namespace weir::admin
