// What shared memory tells of the children now, for SHOW POOL_PROCESSES, SHOW POOL_POOLS and their
// like.
#pragma once

#include <vector>

#include "common/admin/show_processes.h"
#include "common/shmem/mapping.h"

namespace weir::admin {

// One a child that there is.
std::vector<ProcessFacts> process_facts(shmem::Mapping& mapping);

} // namespace weir::admin
