// SHOW POOL_CACHE. Pure.
#pragma once

#include "common/admin/rowset.h"
#include "common/config/config.h"
#include "common/shmem/cache_row.h"

namespace weir::admin {

// One row. As in Pgpool-II, it has only zeros while the query cache is off.
Rowset show_cache(const config::Config& config, const shmem::CacheTotals& totals);

} // namespace weir::admin
