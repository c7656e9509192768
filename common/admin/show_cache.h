// SHOW POOL_CACHE. Pure.
#pragma once

#include "common/admin/rowset.h"

namespace weir::admin {

// One row of zeros, as Pgpool-II returns when its query cache is off.
Rowset show_cache();

} // namespace weir::admin
