// The nodes' roles when no health check can log in. They are then what clients' connections have
// reported (child/backend/role_finder.h). Pure.
#pragma once

#include <vector>

#include "cluster/nodes/rival_primary.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// Whether roles come from clients. If the check works on any node, they do not: a node that
// refuses it may then belong to another cluster. `has_user`: a check user is configured.
bool needs_client_roles(const shmem::NodeView& old, const std::vector<shmem::Observation>& seen,
                        bool has_user, const Incumbent& incumbent);

// The primary, unless a node with ALWAYS_PRIMARY is usable; -1: none. The roles in `view` are the
// reported ones.
//
// The last primary stays until it is down or reports being a standby. Until a writable server has
// been found, the first node that could be one is assumed to be, so that clients can connect. If
// all are standbys, the first one takes the place and rejects writes itself.
int choose_by_client_roles(const shmem::NodeView& old, const shmem::NodeView& view,
                           const Incumbent& incumbent);

// Without timelines, only the order of events shows that a former primary lacks later writes.
void mark_replaced_primary(shmem::NodeView& view, const std::vector<shmem::Observation>& seen,
                           const Incumbent& incumbent);

} // namespace weir::cluster
