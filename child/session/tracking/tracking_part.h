// State and pins: what a session's statements have left on its servers, and what they have written.
#pragma once

#include "child/session/tracking/state_sync.h"
#include "child/session/tracking/write_tracker.h"

namespace weir::child {

class TrackingPart {
public:
  TrackingPart(SessionCore& core, std::function<void()> on_notification)
      : listen(core, std::move(on_notification)), effects(core, listen), writes(core, effects),
        sync(core, effects), core_(core) {}

  // Applies the catalog lookups that have finished. False if there is a fatal_error() now.
  bool verify();
  // Waits a short time for the lookups of the statements that have finished.
  Step await_lookups() const;
  // Whether the session's state lets the planned batch go on.
  Step check(const Batch& batch, const RoutePlan& plan);
  void on_end();

  // Writes the notifications that are due. True if the connections can be released now.
  bool deliver_notifications();
  // State with which a job, such as a migration, spans several transactions.
  bool has_job_state() const {
    return effects.pins().has(Pin::Locks, Pin::Temporary, Pin::HoldCursor);
  }
  // Why the session cannot continue.
  std::optional<Error> fatal_error() const;

  bool can_save() const {
    return !listen.active() && effects.idle() && !effects.used_sql_prepare() && writes.idle();
  }

  // The same for an upgrade, which takes pins and channels along.
  bool can_carry() const { return listen.can_carry() && effects.can_carry() && writes.idle(); }

  ListenState listen;
  SideEffectTracker effects;
  WriteTracker writes;
  StateSync sync;

private:
  SessionCore& core_;
};

} // namespace weir::child
