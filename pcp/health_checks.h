// The rows of SHOW POOL_HEALTH_CHECK_STATS from what shared memory has.
#pragma once

#include "common/admin/rowset.h"
#include "common/shmem/mapping.h"
#include "common/shmem/node_view.h"

namespace weir::pcp {

admin::Rowset health_checks_of(shmem::Mapping& mapping, const shmem::NodeView& nodes,
                               bool streaming);

} // namespace weir::pcp
