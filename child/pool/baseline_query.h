// Records a pooled connection's Baseline after connect_query or a login event trigger.
#pragma once

#include <functional>

#include "child/backend/internal_query.h"

namespace weir::child {

// After an error the baseline is unknown. `done` must handle a lost connection.
void record_baseline(const BackendServices& services, Backend& backend, InternalQuery::Done done);

// Whether a replay can remove the settings of the connection's last client. If not, the pool's
// later baselines ask for their names too.
bool can_return_to_baseline(const Backend& backend);

} // namespace weir::child
