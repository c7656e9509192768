// Prepared statements: those that the client knows, and their copies on each connection.
#pragma once

#include "child/session/prepared/statement_mapper.h"
#include "child/session/prepared/statement_setup.h"
#include "child/session/prepared/type_check.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

struct PreparedPart {
  PreparedPart(SessionCore& core, TrackingPart& tracking)
      : statements(core, tracking.effects), setup(core, tracking.effects, statements),
        mapper(core, tracking.effects), types(core, statements) {}

  void on_finished(Outcome outcome) {
    if (outcome == Outcome::Retry) setup.next_batch();
    types.on_finished();
  }

  ClientStatements statements;
  StatementSetup setup;
  StatementMapper mapper;
  TypeCheck types;
};

} // namespace weir::child
