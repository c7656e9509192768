// What PAUSE, RESUME, KILL and the related commands do to the shared state. Pure.
#pragma once

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/shmem/pooler_state.h"

namespace weir::admin {

// `now` is in microseconds of the monotonic clock. After an error the state is unchanged. Requests
// that are not about this state, such as Reload, only advance `changed_at`.
Status apply_request(shmem::PoolerState& state, const shmem::PoolerRequest& request,
                     const config::Config& config, std::int64_t now);

// An operator has paused clients of the backend nodes, and may be restarting those.
bool pauses_nodes(const shmem::PoolerState& state, const config::Config& config);

} // namespace weir::admin
