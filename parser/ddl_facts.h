// What DDL changes, so that catalog facts about other objects stay valid.
#pragma once

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

// Sets changed_objects and needs_unused_database. The names in `out` must be complete.
void read_ddl(const Message& statement, Statement& out);
// For Statement::locks_exclusively.
bool locks_exclusively(const Message& statement);

} // namespace weir::parser
