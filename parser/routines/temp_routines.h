// Temporary functions that one query string creates, calls and drops, as Sequelize's findOrCreate
// does. The catalog never shows them, so each call gets the effects of the body in the string.
#pragma once

#include <map>
#include <string>

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

class TempRoutines {
public:
  // Call for each statement of the string in turn. Its facts are the last of `facts`.
  void add(const PgQuery__Node& node, StatementFacts& facts);
  // Call after the last statement.
  void finish(StatementFacts& facts) const;

private:
  struct Routine {
    std::size_t created_by = 0; // index of the statement
    Statement body;
  };

  void on_create(const PgQuery__CreateFunctionStmt& create, StatementFacts& facts);
  void on_drop(const PgQuery__DropStmt& drop, StatementFacts& facts);
  void inline_calls(Statement& statement) const;

  std::map<std::string, Routine, std::less<>> routines_; // created and not yet dropped
};

} // namespace weir::parser
