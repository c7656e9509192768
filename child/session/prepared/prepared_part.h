// Prepared statements: those that the client knows, and their copies on each connection.
#pragma once

#include "child/session/prepared/statement_mapper.h"
#include "child/session/prepared/statement_setup.h"
#include "child/session/prepared/type_check.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

struct PreparedComponents {
  PreparedComponents(SessionCore& core, const SideEffectTracker& effects)
      : statements(core, effects), setup(core, effects, statements), mapper(core, effects),
        types(core, statements) {}

  ClientStatements statements;
  StatementSetup setup;
  StatementMapper mapper;
  TypeCheck types;
};

class PreparedPart : PreparedComponents {
public:
  PreparedPart(SessionCore& core, TrackingPart& tracking)
      : PreparedComponents(core, tracking.components().effects) {}
  PreparedComponents& components() { return *this; }

  void on_finished(Outcome outcome) {
    if (outcome == Outcome::Retry) setup.next_batch();
    types.on_finished();
  }
  void on_transaction_end() { statements.on_transaction_end(); }
  void on_config_changed() { statements.match_patterns_again(); }

  std::size_t memory() const { return statements.memory(); }
  bool can_save() const { return statements.can_save(); }
  void save(SessionSnapshot& snapshot) const { statements.save(snapshot); }
  void restore(SessionSnapshot& snapshot) { statements.restore(snapshot); }
};

} // namespace weir::child
