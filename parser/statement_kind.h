// Kind of statement by the name of its node in the grammar. A statement that the table lacks is
// Unknown, and runs on the primary. A test finds those that a new grammar adds.
#pragma once

#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

// NODE: "SelectStmt" etc. A node with several kinds (VariableSetStmt, CopyStmt) has its most
// general here; TransactionStmt, RETURN and what stands only inside PL/pgSQL are Unknown.
StatementKind statement_kind(std::string_view node);

} // namespace weir::parser
