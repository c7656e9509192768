// Before the primary connection is released, queries it for what user-defined code has left there
// (rule 4). Replayable settings are recorded, and anything else pins the connection.
#pragma once

#include "child/session/core/client_context.h"
#include "child/session/core/connection_set.h"
#include "child/session/core/parameter_reporter.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/state/session_state.h"
#include "lb/catalog/catalog_graph.h"

namespace weir::child {

class StateProbe {
public:
  StateProbe(const ClientContext& client, const ConnectionSet& connections,
             const ParameterReporter& parameters, SessionState& state, SideEffectTracker& effects,
             ClientStatements& statements)
      : client_(client), connections_(connections), parameters_(parameters), state_(state),
        effects_(effects), statements_(statements) {}

  // Between transactions. Null when the pins are as accurate as they can be.
  SetupQueryPtr next_query();
  // A catalog lookup needs another round.
  bool looks_up() const { return lookup_ != nullptr; }

private:
  struct Lookup {
    lb::CatalogGraph graph;
    std::uint64_t epoch = 0;
  };

  SetupQueryPtr look_up(Backend& backend, std::span<const lb::Missing> names);
  SetupQueryPtr read_setting_names(Backend& backend);
  void on_catalog(const InternalResult& result);
  void on_state(Backend& backend, const InternalResult& result);
  void log_failure(std::string_view what, const InternalResult& result) const;

  const ClientContext& client_;
  const ConnectionSet& connections_;
  const ParameterReporter& parameters_;
  SessionState& state_;
  SideEffectTracker& effects_;
  ClientStatements& statements_;
  std::unique_ptr<Lookup> lookup_;
  bool has_read_names_ = false;   // for this probe
  Limit timeout_ = Limit::AsItIs; // lifted after the client's statement_timeout cancelled a probe
};

} // namespace weir::child
