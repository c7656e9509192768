// Prepared statements: those that the client knows, and their copies on each connection.
#pragma once

#include "child/session/prepared/statement_mapper.h"
#include "child/session/prepared/statement_setup.h"
#include "child/session/prepared/type_check.h"

namespace weir::child {

struct PreparedPart {
  PreparedPart(SessionCore& core, const SideEffectTracker& effects)
      : statements(core, effects), setup(core, effects, statements), mapper(core, effects),
        types(core, statements) {}

  ClientStatements statements;
  StatementSetup setup;
  StatementMapper mapper;
  TypeCheck types;
};

} // namespace weir::child
