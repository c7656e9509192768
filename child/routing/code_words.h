// What a statement runs beside itself is behind the names in it, and these are what a server is
// asked by (reached_code.h). Pure.
#pragma once

#include <set>
#include <string>

#include "parser/facts.h"

namespace weir::child {

// All that it runs beside itself is behind the names that its facts tell.
bool tells_names(const parser::Statement& statement);
// ... and it runs no text that it is given.
bool names_tell_all(const parser::Statement& statement);
void add_code_words(const parser::Statement& statement, std::set<std::string>& out);

} // namespace weir::child
