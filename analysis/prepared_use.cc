#include "analysis/prepared_use.h"

#include <algorithm>

namespace weir::lb {
namespace {

using parser::Name;
using parser::Statement;
using parser::StatementKind;

bool names_view(const Statement& statement) {
  return std::ranges::count(statement.relations, "pg_prepared_statements", &Name::name) > 0 ||
         std::ranges::count(statement.functions, "pg_prepared_statement", &Name::name) > 0;
}

// Runs nothing but what its names tell.
bool tells_what_it_runs(StatementKind kind) {
  switch (kind) {
  case StatementKind::Unknown:
  case StatementKind::Execute:
  case StatementKind::Load:
  case StatementKind::Vacuum:
  case StatementKind::Ddl: // a view that is filled, a default that is written to rows
  case StatementKind::OtherWrite: return false;
  default: return true;
  }
}

} // namespace

PreparedUse prepared_use(const parser::StatementFacts& facts, const Resolved& resolved) {
  if (std::ranges::any_of(facts.statements, names_view)) return PreparedUse::Shown;
  const bool told = std::ranges::all_of(facts.statements, [](const Statement& statement) {
    return ((statement.guessed && !statement.opaque_effects) ||
            tells_what_it_runs(statement.kind)) &&
           !statement.code.has(parser::Effect::ListsStatements);
  });
  return told && !resolved.shows_session ? PreparedUse::None : PreparedUse::Code;
}

} // namespace weir::lb
