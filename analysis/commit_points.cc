#include "analysis/commit_points.h"

#include <algorithm>
#include <span>

#include "analysis/resolve.h"
#include "parser/facts.h"

namespace weir::lb {
namespace {

// The second case is CREATE INDEX CONCURRENTLY, REINDEX, CLUSTER and related commands.
bool is_maintenance(const parser::Statement& statement) {
  using enum parser::StatementKind;
  const bool is_utility = statement.kind == Ddl || statement.kind == OtherWrite;
  return statement.kind == Vacuum || (is_utility && statement.no_transaction_block);
}

bool may_commit_inside(const parser::Statement& statement) {
  using enum parser::StatementKind;
  return statement.kind == Call || statement.kind == Do || statement.kind == Unknown;
}

// set_config() needs the primary, but takes no lock.
bool calls_only_set_config(const parser::StatementFacts& facts, const Resolved& resolved) {
  const auto calls_other = [](const parser::Statement& statement) {
    return std::ranges::any_of(statement.functions, [](const parser::Name& function) {
      return function.name != "set_config";
    });
  };
  return !resolved.uses_user_objects && resolved.reads.empty() &&
         std::ranges::none_of(facts.statements, calls_other);
}

} // namespace

CommitPoints commit_points(const parser::StatementFacts& facts) {
  const std::span<const parser::Statement> all = facts.statements;
  if (std::ranges::all_of(all, is_maintenance)) return CommitPoints::NoRows;
  // With `runs`, the last entry need not be the last statement.
  const auto followed = facts.runs.empty() ? all.first(all.size() - 1) : all;
  const bool midway = std::ranges::any_of(all, may_commit_inside) ||
                      std::ranges::any_of(followed, may_end_transaction);
  return midway ? CommitPoints::Midway : CommitPoints::AtEnd;
}

bool may_end_transaction(const parser::Statement& statement) {
  using enum parser::StatementKind;
  const parser::StatementKind kind = statement.kind;
  return kind == Commit || kind == Rollback || kind == TwoPhase || kind == Unknown;
}

bool locks_tables_explicitly(const parser::StatementFacts& facts) {
  return std::ranges::any_of(facts.statements, [](const parser::Statement& statement) {
    return statement.row_locks || statement.kind == parser::StatementKind::Lock;
  });
}

bool may_request_lock(const parser::StatementFacts& facts, const Resolved& resolved) {
  using enum parser::Effect;
  if (resolved.transaction_locks || resolved.session_locks) return true;
  if (resolved.writes.all()) return true; // DDL, or code that is unknown
  // The facts about a function record an advisory lock as one of these effects, and a row or table
  // lock only as NeedsPrimary.
  const auto may_lock = [&](const parser::CodeEffects& code) {
    return code.has(ChangesTransaction, ChangesSession) ||
           (resolved.writes.empty() && code.has(NeedsPrimary));
  };
  const bool names_may_lock = may_lock(resolved.code) && !calls_only_set_config(facts, resolved);
  return locks_tables_explicitly(facts) || names_may_lock ||
         std::ranges::any_of(facts.statements, may_lock, &parser::Statement::code);
}

} // namespace weir::lb
