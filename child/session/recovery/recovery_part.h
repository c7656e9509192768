// Recovery: how a session goes on after an error, a lost connection or a change of the nodes.
#pragma once

#include "child/session/recovery/node_changes.h"
#include "child/session/recovery/recovery.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

struct RecoveryPart {
  RecoveryPart(SessionCore& core, TrackingPart& tracking)
      : commit(core), failures(core, tracking.effects, commit),
        nodes(core, tracking.effects, tracking.writes) {}

  CommitResolver commit;
  Recovery failures;
  NodeChanges nodes;
};

} // namespace weir::child
