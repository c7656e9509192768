// What a session's statements may have changed beyond its replayable settings (rule 4).
// An effect counts from the moment a statement is sent. It is removed when the catalog, the
// statement's failure or a probe of the connection shows that it did not happen.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/catalog_changes.h"
#include "child/session/tracking/listen_state.h"
#include "child/session/tracking/probe_scheduler.h"
#include "child/session/tracking/saved_settings.h"
#include "child/session/tracking/sequence_tracker.h"
#include "child/session/tracking/state_loss.h"
#include "child/session/tracking/unverified_names.h"
#include "child/state/isolation_defaults.h"

namespace weir::child {

class SideEffectTracker {
public:
  // What to query on the primary connection before it is released.
  struct Probe {
    ProbeKind kind = ProbeKind::None;
    std::vector<lb::Missing> names{}; // for ProbeKind::Catalog
  };

  SideEffectTracker(SessionCore& core, const ListenState& listen)
      : core_(core), client_(core.client), listen_(listen) {}

  const PinSet& pins() const { return pins_; }
  // The statements sent last run with the search path for which they were resolved.
  bool knows_search_path() const {
    return !path_may_change_ && !pins_.has(Pin::Code) && !has_lookups();
  }
  // Why the primary connection stays with the client between transactions, or None.
  Pin pin(bool unrepeatable_statements) const;
  const SequenceTracker& sequences() const { return sequences_; }
  // Adds the pins, the isolation defaults and the outstanding lookups.
  void describe(lb::SessionRouting& session) const;
  // Finished statements used objects that are still being looked up.
  bool awaits_catalog() const { return names_.has_finished(); }
  bool may_have_changed_catalog() const { return changes_.may_have_changed_catalog(); }
  bool has_unusual_isolation() const { return isolation_.unusual; }
  bool used_sql_prepare() const { return sql_prepared_; }
  bool uses_shared_listen() const { return listen_.active(); }
  bool needs_probe() const { return probes_.is_requested() || pins_.has(Pin::Code); }
  // A lookup has shown that a lost connection may have had session state.
  bool lost_state() const { return loss_.is_lost(); }
  // A lookup has shown that an earlier statement may have written.
  bool found_write() const { return found_write_; }
  bool found_write_in_transaction() const { return found_write_ && lookup_in_transaction_; }
  bool idle() const { return pins_.empty() && !has_lookups(); }
  // As far as is known, another connection could take the place of the session's.
  bool has_no_server_state() const {
    return pins_.survives_reconnect() && !names_.has_unknown_function();
  }
  // No earlier statement has left anything that a later one must heed, apart from sequences.
  bool is_quiet() const { return idle() && code_.none() && saved_.has_all() && !lost_state(); }
  bool allows_plain_reads() const;
  // The transaction has called a listed function, which may have used SET LOCAL.
  bool ran_excused_code() const { return ran_excused_code_; }

  // Call before the exchange records the batch. `scanned`: on_scanned() will follow.
  void on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan, bool scanned);
  // All that a batch without effects needs of on_sent().
  void on_exchange_start(Backend& backend, lb::CodeUse use) {
    if (use != lb::CodeUse::None) note_code_use(backend, use);
    before_ = checkpoint();
    sequences_.on_exchange_start(backend);
  }
  // Replaces the assumptions about an oversize message. `executed` is null for a Parse.
  void on_scanned(const FactsPtr& facts, const Resolution* executed);
  // Applies the catalog lookups that have finished.
  void verify() {
    if (has_lookups()) verify_names();
  }

  void on_command_tag(std::string_view tag, const Exchange::Completion& done);
  void on_completed(Backend& backend, const Exchange::Completion& done);
  // A statement failed during execution. Its code may have run PREPARE or DEALLOCATE before.
  void on_execution_error();
  // Invalidates the shared caches. Call before the client sees the end of a transaction.
  void publish();
  // Call after Transaction::on_ready().
  void on_ready(Backend& backend, bool settings_changed);
  void on_settings_changed();
  // `rolled_back`: the client gets an error for its transaction, which certainly did not commit.
  void on_primary_lost(bool rolled_back);
  void on_exchange_lost();
  // Marks the primary connection for closing if unexamined code may outlive a reset.
  void forget_code();

  // Between transactions. Removes the pins that need no probe.
  Probe next_probe();
  ProbeScheduler& probes() { return probes_; }
  // The names of a ProbeKind::Catalog cannot be looked up.
  void on_lookup_failed() { names_.on_lookup_failed(); }
  void on_lookup_done() { names_.on_lookup_done(); } // unless the next probe finds the facts
  void on_findings(const Findings& findings);
  void on_probe_failed();

  // Between transactions: the pin is only a precaution, and ends when other clients need the
  // connection (rule 36).
  bool has_uncertain_pin() const;
  // Ends that pin. A probe may follow, which records the visible state.
  void give_way() {
    probes_.hold().give_way();
    sequences_.give_way();
  }
  // The session was expected to call lastval(), and has not.
  void stop_awaiting_read() { sequences_.end_hold(); }
  // The pin can end without another statement.
  bool has_timed_pin() const { return has_uncertain_pin() || sequences_.awaits_read(); }

  // The batch reads a custom parameter that the session may have lost when a pin gave way.
  std::optional<Error> check_lost_settings(const Batch& batch, const RoutePlan& plan) const;

  void save(SessionSnapshot& snapshot) const;
  void restore(const SessionSnapshot& snapshot);
  // For an upgrade, in addition.
  bool can_carry() const { return !names_.has_running() && loss_.is_settled(); }
  void save(CarriedEffects& carried) const;
  void restore(CarriedEffects carried);

private:
  using Hold = CodeHold::State;
  struct Checkpoint {
    parser::CodeEffects::Bits code = 0;
    PinSet::Checkpoint pins;
    IsolationDefaults isolation;
  };
  Checkpoint checkpoint() const { return {code_.bits(), pins_.checkpoint(), isolation_}; }
  void roll_back(const Checkpoint& saved);
  bool has_lookups() const { return !names_.empty(); }
  void note_code_use(Backend& backend, lb::CodeUse use) const;
  void add_code(const parser::CodeEffects& code);
  bool may_attach_to_temp(const parser::CodeEffects& code) const;
  void on_pin_given_up(std::span<const SessionState::Found> saved);
  void add_batch(const Batch& batch, const RoutePlan& plan);
  void add_standby_batch(const RoutePlan& plan);
  void add_modes(const lb::Effects& effects); // the effects that count on a standby too
  void add(const lb::Effects& effects, bool with_names = true);
  void add_named(const lb::NamedEffect& effect);
  void on_too_many_names();
  void on_discard(Backend& backend, const Exchange::Completion& done);
  void verify_names();
  bool is_verified(const lb::Unverified& use, bool finished);
  std::vector<lb::Missing> own_lookups(bool has_connection);
  void on_commit();
  void update_isolation();
  void taint();

  SessionCore& core_;
  const ClientContext& client_;
  const ListenState& listen_;
  PinSet pins_;
  SequenceTracker sequences_{client_, core_.transaction};
  parser::CodeEffects code_;     // behind Pin::Code
  bool path_may_change_ = false; // by a statement of an unfinished exchange
  ProbeScheduler probes_{core_, pins_, code_};
  CatalogChanges changes_{client_};
  UnverifiedNames names_{client_, core_.parsing};
  Checkpoint before_;      // the exchanges in progress
  Checkpoint before_scan_; // the oversize message
  IsolationDefaults isolation_;
  StateLoss loss_;
  SavedSettings saved_;
  bool sql_prepared_ = false;
  bool ran_excused_code_ = false;
  bool found_write_ = false;
  bool lookup_in_transaction_ = false;
};

} // namespace weir::child
