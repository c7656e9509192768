// Describes a session for shared memory and for SHOW CLIENTS and SHOW ACTIVITY.
#pragma once

#include "child/admin/census.h"
#include "child/session/statistics/statement_meter.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class SessionReport {
public:
  SessionReport(const SessionCore& core, const SideEffectTracker& effects,
                const StatementMeter& meter)
      : core_(core), effects_(effects), meter_(meter) {}

  void publish(int slot) const;
  void publish_phase(int slot) const;
  std::int64_t waited_us() const;
  bool answered() const { return core_.exchange.idle(); }
  bool cancelling() const { return core_.cancel.in_progress(); }
  // The connection that SHOW CLIENTS names, or null.
  const Backend* linked() const;
  // Without the size of its state.
  admin::SocketFacts facts() const;
  admin::Activity activity() const;
  // The one that it runs or waits to send. Null if there is none, or if it was not analyzed.
  FactsPtr current_statement() const { return current_facts().value_or(nullptr); }
  // It runs that statement, has sent it to a server, or waits to send it.
  bool has_statement(std::uint64_t fingerprint) const;

private:
  std::string_view held_for() const;
  bool has_unsent_batch() const;
  std::optional<FactsPtr> current_facts() const;
  const parser::Digest* current_digest() const;
  std::optional<std::int32_t> lock_holder(const admin::Activity& now) const;
  std::string_view wait_reason(std::uint64_t fingerprint) const;

  const SessionCore& core_;
  const SideEffectTracker& effects_;
  const StatementMeter& meter_;
};

} // namespace weir::child
