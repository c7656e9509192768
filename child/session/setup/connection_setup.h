// The set-up step: decides what must happen on an idle connection before it can take a batch,
// and in which order. Also opens a deferred transaction and moves one off a standby (rules 10, 11).
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/prepared/statement_setup.h"
#include "child/session/setup/anchor_setup.h"
#include "child/session/setup/definition_check.h"
#include "child/session/setup/visibility_wait.h"
#include "child/session/tracking/listen_state.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

class ConnectionSetup {
public:
  ConnectionSetup(SessionCore& core, const SideEffectTracker& effects, ListenState& listen,
                  StateSync& sync, StatementSetup& preparer, VisibilityWait& visibility)
      : definitions(core, sync), anchor(core), core_(core), client_(core.client), effects_(effects),
        listen_(listen), sync_(sync), preparer_(preparer), visibility_(visibility) {}

  // The next round trip. If null, send the batch, unless the attempt now has another node.
  SetupQueryPtr next_query(Backend& backend, const Batch& batch, const RoutePlan& plan);
  // The same for a batch that depends only on the settings and the catalog.
  SetupQueryPtr next_settings_query(Backend& backend, const Batch& batch, bool runs_code) {
    if (auto query = definitions.next_query(backend, batch, kNoPlan);
        query || core_.attempt.node() < 0)
      return query;
    const bool is_current = sync_.is_current(backend);
    if (is_current || runs_code || !set_up_read(backend, batch)) {
      if (!is_current) plan_prelude(backend, batch, kNoPlan);
      if (auto query = sync_.replay(backend, batch)) return query;
    }
    definitions.add_guard(backend, batch, kNoPlan);
    return nullptr;
  }
  // The next round trip, while SplitRules::needs_primary_first(). See AnchorSetup.
  SetupQueryPtr open_anchor(Backend& primary, const Batch& batch, const RoutePlan& plan);
  // Rolls back a transaction that the session has left on a connection: on a standby, in the
  // background.
  SetupQueryPtr roll_back_abandoned() const;
  // After a move: keeps the server from ending the transaction that stays open on the standby.
  SetupQueryPtr keep_tied_standby() const;
  // The batch needs no round trip of its own, so it can follow outstanding replies.
  bool can_pipeline(const Backend& backend, const Batch& batch, const RoutePlan& plan) const;
  void next_batch() {
    plans_discarded_on_ = 0;
    anchor.take_lock_error();
    definitions.next_batch();
    sync_.next_batch();
    visibility_.next_batch();
    preparer_.next_batch();
  }

  DefinitionCheck definitions;
  AnchorSetup anchor;

private:
  SetupQueryPtr next_round_trip(Backend& backend, const Batch& batch, const RoutePlan& plan);
  // The connection's cached plans may be wrong for this batch.
  bool must_discard_plans(const Backend& backend, const RoutePlan& plan) const;
  SetupQueryPtr catch_up(Backend& backend, const Batch& batch, const RoutePlan& plan);
  SetupQueryPtr discard_plans(Backend& backend);
  SetupQueryPtr check_role(Backend& backend);
  void plan_prelude(Backend& backend, const Batch& batch, const RoutePlan& plan);
  bool set_up_read(Backend& backend, const Batch& batch);
  bool opens_with_batch(const Batch& batch) const;
  Backend* abandoned() const;
  bool lifts_idle_timeout() const;
  SetupQueryPtr update_tied_standby(Backend& standby);
  SetupQueryPtr move_transaction(Backend& backend, const Batch& batch);
  SetupQueryPtr open_transaction(Backend& backend, const Batch& batch);
  void on_opened(Backend& backend);

  SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  ListenState& listen_;
  StateSync& sync_;
  StatementSetup& preparer_;
  VisibilityWait& visibility_;
  std::vector<std::string> tied_settings_; // of the transaction, that its tied standby has run
  std::uint64_t plans_discarded_on_ = 0;   // the connection's serial, for the current batch
};

} // namespace weir::child
