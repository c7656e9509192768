// Setup: pgweir's own queries on a connection, before a batch and before its release.
#pragma once

#include "child/session/prepared/prepared_part.h"
#include "child/session/setup/connection_setup.h"
#include "child/session/setup/state_probe.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

struct SetupPart {
  SetupPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared)
      : connection(core, tracking.effects, tracking.listen, tracking.sync, prepared.setup),
        probe(core, tracking.effects, prepared.statements) {}

  ConnectionSetup connection;
  StateProbe probe;
};

} // namespace weir::child
