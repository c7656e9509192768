// Before the primary connection is released, queries it for what user-defined code has left there
// (rule 4). Replayable settings are recorded, and anything else pins the connection.
#pragma once

#include "analysis/catalog/catalog_graph.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class StateProbe {
public:
  StateProbe(SessionCore& core, SideEffectTracker& effects, ClientStatements& statements)
      : core_(core), client_(core.client), effects_(effects), statements_(statements) {}

  // Between transactions. Null when the pins are as accurate as they can be.
  SetupQueryPtr next_query();
  // The same, but an uncertain pin ends when other clients need the connection. While a pin can end
  // without another statement, the wait queue resumes the session.
  SetupQueryPtr before_release(Waiter& session);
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

  SessionCore& core_;
  const ClientContext& client_;
  SideEffectTracker& effects_;
  ClientStatements& statements_;
  std::unique_ptr<Lookup> lookup_;
  bool has_read_names_ = false;   // for this probe
  Limit timeout_ = Limit::AsItIs; // lifted after the client's statement_timeout cancelled a probe
};

} // namespace weir::child
