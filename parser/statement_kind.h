// Kind of statement by the name of its node in the grammar. A statement that the table lacks is Ddl
// if it is an ALTER, CREATE or DROP. Any other is Unknown, and a test finds it in a new grammar.
#pragma once

#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

// NODE: "SelectStmt" etc. A node with several kinds (VariableSetStmt, CopyStmt) has its most
// general here; TransactionStmt, RETURN and what stands only inside PL/pgSQL are Unknown.
StatementKind statement_kind(std::string_view node);

} // namespace weir::parser
