#include "analysis/written_tables.h"

#include <algorithm>

namespace weir::lb {
namespace {

using parser::Name;
using parser::Statement;
using parser::StatementKind;

enum class Writes { Nothing, Named, Everything };

// By its kind alone.
Writes writes_of(const Statement& statement, bool executed) {
  // What is made is not known to the catalogue facts yet, nor what it hides.
  if (statement.opaque_effects || statement.creates_temp || statement.select_into)
    return Writes::Everything;
  switch (executed && statement.kind == StatementKind::Prepare ? statement.body : statement.kind) {
  case StatementKind::Empty:
  case StatementKind::Show:
  case StatementKind::Set:
  case StatementKind::Reset:
  case StatementKind::SetTransaction:
  case StatementKind::Begin:
  case StatementKind::Commit:
  case StatementKind::Rollback:
  case StatementKind::Savepoint:
  case StatementKind::Release:
  case StatementKind::RollbackTo:
  case StatementKind::Prepare:
  case StatementKind::Deallocate:
  case StatementKind::Fetch: // what it runs was told when the cursor was made
  case StatementKind::CloseCursor:
  case StatementKind::Listen:
  case StatementKind::Unlisten:
  case StatementKind::Notify:
  case StatementKind::Lock:
  case StatementKind::PoolShow: return Writes::Nothing;
  case StatementKind::Select:
  case StatementKind::CopyOut:
  case StatementKind::CopyOther:
  case StatementKind::DeclareCursor:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge: return Writes::Named;
  case StatementKind::Explain: // with ANALYZE it runs what it explains
    return statement.body == StatementKind::Select ? Writes::Named : Writes::Everything;
  case StatementKind::Unknown:
  case StatementKind::TwoPhase:
  case StatementKind::Execute:
  case StatementKind::Discard:
  case StatementKind::Call:
  case StatementKind::Do:
  case StatementKind::Load:
  case StatementKind::Vacuum:
  case StatementKind::Ddl:
  case StatementKind::OtherWrite: return Writes::Everything;
  }
  return Writes::Everything;
}

// NAME is a table, or a function with "()".
void add_with_dependents(const std::string& name, const ObjectRelations& relations,
                         TableSet& written) {
  // The list may be a circle: a name that is there already ends it.
  if (written.has(name)) return;
  written.add(name);
  for (const std::string& dependent : relations.dependents(name))
    add_with_dependents(dependent, relations, written);
}

} // namespace

void note_written(const parser::StatementFacts& facts, const Resolved& resolved, bool executed,
                  const ObjectRelations& relations, TableSet& written) {
  if (written.all()) return;
  for (const Statement& statement : facts.statements) {
    const Writes writes = writes_of(statement, executed);
    if (writes == Writes::Nothing) continue;
    if (writes == Writes::Everything || resolved.writes_beyond) return written.add_all();
    for (const Name& name : statement.written_relations)
      add_with_dependents(adaptive_name(name.name, false), relations, written);
    if (relations.empty()) continue;
    for (const Name& name : statement.functions) {
      std::string function = adaptive_name(name.name, true);
      if (relations.is_object(function)) add_with_dependents(function, relations, written);
    }
  }
}

bool reads_written(const parser::StatementFacts& facts, const Resolved& resolved,
                   const TableSet& written) {
  if (written.empty()) return false;
  if (written.all() || resolved.reads_beyond) return true;
  const auto has = [&](const std::vector<Name>& names, bool function) {
    return std::ranges::any_of(
        names, [&](const Name& name) { return written.has(adaptive_name(name.name, function)); });
  };
  return std::ranges::any_of(facts.statements, [&](const Statement& statement) {
    return has(statement.relations, false) || has(statement.functions, true);
  });
}

} // namespace weir::lb
