// Analyzes function bodies and DO blocks with libpg_query's SQL and PL/pgSQL parsers. Each result
// is a Statement that has the names and the code effects of everything in the code. What the
// parsers reject is analyzed by guess_code(). The same conditions apply as for classify().
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

// The result for code that cannot be analyzed.
Statement unknown_code();

// Any number of SQL statements. `arguments`: the names, if it is the body of a function.
Statement analyze_sql(std::string_view text, std::span<const std::string> arguments = {});

struct PlpgsqlSource {
  std::string_view body;
  std::span<const std::string> arguments = {}; // their names; empty for an unnamed one
  bool trigger = false;
  bool returns_set = false;
};
Statement analyze_plpgsql(const PlpgsqlSource& source);

// The PL/pgSQL body has an exception handler for the error with which a standby refuses a write.
bool catches_refused_write(std::string_view body);

} // namespace weir::parser
