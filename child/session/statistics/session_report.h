// Describes a session for shared memory and for SHOW CLIENTS.
#pragma once

#include "child/session/tracking/side_effect_tracker.h"
#include "common/admin/census.h"

namespace weir::child {

class SessionReport {
public:
  SessionReport(const SessionCore& core, const ClientState& phase, const SideEffectTracker& effects)
      : core_(core), phase_(phase), effects_(effects) {}

  void publish(int slot) const;
  void publish_phase(int slot) const;
  std::int64_t waited_us() const;
  // Without the size of its state.
  admin::SocketFacts facts() const;

private:
  std::string_view held_for() const;

  const SessionCore& core_;
  const ClientState& phase_;
  const SideEffectTracker& effects_;
};

} // namespace weir::child
