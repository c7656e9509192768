// Parses a PL/pgSQL body with libpg_query and lists the SQL in it. Control flow is dropped.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "parser/routines/routine.h"

namespace weir::parser {

struct PlpgsqlStep {
  enum class Kind : std::uint8_t {
    Sql,
    Expression,
    Assignment, // `text` includes the target
    Default,    // of a declaration
    Execute,    // `text` is the expression that gives the SQL
    Cursor,     // opens, moves or closes one
    EndTransaction,
  };
  Kind kind = Kind::Expression;
  std::string text = {};
  std::string variable = {}; // of Assignment and Default
};

struct PlpgsqlFunction {
  std::vector<PlpgsqlStep> steps; // declarations first, then in the order of the body
  std::vector<std::string> types; // of variables, as written
  // Variables that only their Default and Assignment steps change.
  std::set<std::string> assigned_only;
  std::set<std::string> inputs; // those among them that the caller or the server initializes
};

// Nothing if the parser rejects the body. It knows no types, so it rejects some valid code, such as
// OPEN and assignments to fields of a %ROWTYPE variable. Needs a stack as classify() does.
std::optional<PlpgsqlFunction> parse_plpgsql(const PlpgsqlSource& source);

} // namespace weir::parser
