// State and pins: what a session's statements have left on its servers, and what they have written.
#pragma once

#include "child/session/tracking/state_sync.h"
#include "child/session/tracking/write_tracker.h"

namespace weir::child {

struct TrackingPart {
  TrackingPart(SessionCore& core, std::function<void()> on_notification)
      : listen(core, std::move(on_notification)), effects(core, listen), writes(core, effects),
        sync(core, effects) {}

  bool can_save() const {
    return !listen.active() && effects.idle() && !effects.used_sql_prepare() && writes.idle();
  }

  ListenState listen;
  SideEffectTracker effects;
  WriteTracker writes;
  StateSync sync;
};

} // namespace weir::child
