// What DDL changes, so that catalog facts about other objects stay valid, and what it may
// do to the session's temporary objects.
#pragma once

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

// For a statement of any kind, whose names in `out` must be complete. Sets temp_use,
// on_commit_drop, changed_objects and needs_unused_database.
void read_ddl(const Message& statement, Statement& out);

} // namespace weir::parser
