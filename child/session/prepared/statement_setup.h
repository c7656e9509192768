// Prepares the statements that need a round trip of their own before a batch: those that SQL
// names, and those that were parsed under other settings.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class StatementSetup {
public:
  StatementSetup(SessionCore& core, const SideEffectTracker& effects, ClientStatements& statements)
      : core_(core), client_(core.client), effects_(effects), statements_(statements) {}

  // The batch cannot be pipelined behind outstanding replies. `after_sync`: they include a
  // ReadyForQuery.
  bool needs_idle_connection(const Backend& backend, const Batch& batch, const RoutePlan& plan,
                             bool after_sync) const;
  bool has_statements(const Backend& backend, const Batch& batch, const RoutePlan& plan) const;

  // Reads the settings that code may have changed before statements were prepared.
  SetupQueryPtr read_settings(Backend& backend);
  // Sends the attempt to the primary if a statement cannot be prepared on this standby.
  SetupQueryPtr prepare(Backend& backend, const Batch& batch, const RoutePlan& plan);
  void next_batch() { current_names_ = must_abort_ = false; }

private:
  struct Work;
  bool may_lack(const Backend& backend, const RoutePlan& plan) const {
    return backend.status != 'E' &&
           (plan.shows_prepared || !core_.names.empty() || !backend.prepared.empty());
  }
  Work missing(const Backend& backend, const Batch& batch, const RoutePlan& plan) const;
  void add_all_names(const Backend& backend, Work& work) const;
  void add_sql_names(const Backend& backend, const Resolution& text, Work& work) const;
  void add_name(const Backend& backend, std::string_view name, bool name_only, Work& work) const;
  void add_definition(const Backend& backend, const PreparedStatement& statement, Work& work) const;
  void add_with_settings(const Backend& backend, const PreparedStatement& statement,
                         Work& work) const;
  bool awaits_parse(const BatchItem& item) const;
  bool needs_other_settings(const Backend& backend, const BatchItem& item) const;
  bool keeps_columns(const Work& work, std::span<const ResultShape> shapes) const;
  SetupOutcome on_prepared(Backend& backend, const Work& work, InternalResult& result);
  SetupOutcome on_failure(const Backend& backend, const InternalResult& result);
  bool leave_standby(const Backend& standby);
  void use_primary(lb::Reason reason);

  SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  ClientStatements& statements_;
  bool current_names_ = false; // the statement's original search path or role failed
  bool must_abort_ = false;    // its columns have changed, which the server has not noticed
};

} // namespace weir::child
