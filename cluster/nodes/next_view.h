// Computes the node table from the configuration and the health checks' observations. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "cluster/nodes/rival_primary.h"
#include "common/config/config.h"
#include "common/config/modes.h"

namespace weir::cluster {

using config::Clustering;

// Whether `seen` is about this server. After a reload, its node number may have been another's.
bool is_about(const shmem::Observation& seen, std::string_view host, std::int64_t port);

// The table that follows `old`. A server keeps its state if a reload changes its node number.
// `has_check_user`: a user for health checks is configured. `now` is in epoch seconds.
shmem::NodeView next_view(const shmem::NodeView& old,
                          const std::vector<config::BackendConfig>& backends, Clustering clustering,
                          bool has_check_user, const std::vector<shmem::Observation>& observations,
                          std::int64_t now, const Incumbent& incumbent = {});

} // namespace weir::cluster
