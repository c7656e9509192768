#include "child/state/overruled_state.h"

#include <algorithm>

namespace weir::child {
namespace {

using parser::Statement;
using parser::StatementKind;

bool ends_transaction(const Statement& statement) {
  return statement.kind == StatementKind::Commit || statement.kind == StatementKind::Rollback ||
         statement.kind == StatementKind::TwoPhase;
}

} // namespace

bool OverruledState::has(std::string_view parameter) const {
  return all || std::find(parameters.begin(), parameters.end(), parameter) != parameters.end();
}

StatementList statements_of(const Batch& batch) {
  StatementList statements;
  const parser::Entry* last = nullptr;
  for (const BatchItem& item : batch.items) {
    if (item.what == Sent::Sync || item.what == Sent::Close) continue;
    const parser::Entry* entry = item.what == Sent::Query    ? item.facts.get()
                                 : item.statement != nullptr ? item.statement->facts.get()
                                                             : nullptr;
    if (entry == nullptr || !entry->facts.runs.empty()) return {};
    if (entry == last) continue; // one is parsed, bound, described and executed
    last = entry;
    for (const Statement& statement : entry->facts.statements) {
      if (statement.kind == StatementKind::Unknown) return {};
      statements.push_back(&statement);
    }
  }
  return statements;
}

OverruledState overruled_by(const StatementList& statements) {
  OverruledState overruled;
  if (statements.empty() || goes_on_behind_end(statements)) return overruled;
  const Statement& first = *statements.front();
  if (first.kind == StatementKind::Discard) {
    overruled.all = first.all;
  } else if (ends_transaction(first) || (first.kind == StatementKind::Reset && first.all)) {
    // the role stays as it was, and is asked for by what follows
    overruled.all = statements.size() == 1;
  } else if ((first.kind == StatementKind::Set || first.kind == StatementKind::Reset) &&
             !first.opaque_effects) {
    for (const parser::SetChange& change : first.sets) {
      overruled.parameters.push_back(change.parameter);
      if (change.parameter == "session_authorization") overruled.parameters.emplace_back("role");
    }
  }
  return overruled;
}

bool goes_on_behind_end(const StatementList& statements) {
  return std::any_of(statements.begin(), statements.end(), [&](const Statement* statement) {
    return ends_transaction(*statement) &&
           (statement != statements.back() || statement->transaction.chain);
  });
}

} // namespace weir::child
