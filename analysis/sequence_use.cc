#include "analysis/sequence_use.h"

namespace weir::lb {
namespace {

using parser::Statement;
using parser::StatementKind;

constexpr SequenceUse kBoth{true, true, false, true};

SequenceUse use_of_code(const parser::CodeEffects& code) {
  const bool draws = code.has(parser::Effect::CallsNextval);
  return {draws, code.has(parser::Effect::CallsCurrval), false, draws};
}

SequenceUse use_of_kind(const Statement& statement, bool told) {
  switch (statement.kind) {
  case StatementKind::Unknown:
    return statement.guessed && !statement.opaque_effects ? use_of_code(statement.code) : kBoth;
  case StatementKind::Execute: return told ? SequenceUse{} : kBoth;
  case StatementKind::Ddl: // a column that is added to rows
  case StatementKind::OtherWrite: return {true, false, false, true};
  default: return use_of_code(statement.code);
  }
}

// By name alone: a function of that name in another schema is treated alike. A default that a table
// gets is not CALLED yet.
void add_function(const parser::Name& function, bool called, SequenceUse& use) {
  if (function.name == "nextval" || function.name == "setval") use.draws = use.certain = true;
  if (function.name != "currval" && function.name != "lastval") return;
  use.asks = true;
  use.named = use.named || called;
}

} // namespace

SequenceUse sequence_use(const parser::StatementFacts& facts, const Resolved& resolved, bool told) {
  SequenceUse use = use_of_code(resolved.code);
  if (!resolved.unverified.empty()) use.draws = use.asks = true;
  for (const Statement& statement : facts.statements) {
    const SequenceUse one = use_of_kind(statement, told);
    use.draws = use.draws || one.draws;
    use.asks = use.asks || one.asks;
    use.certain = use.certain || one.certain;
    for (const parser::Name& function : statement.functions)
      add_function(function, statement.kind != StatementKind::Ddl, use);
  }
  return use;
}

} // namespace weir::lb
