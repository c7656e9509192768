#include "analysis/effects.h"

#include <algorithm>
#include <array>

namespace weir::lb {
namespace {

using parser::SetAction;
using parser::SetChange;
using parser::SetScope;
using parser::Statement;
using parser::StatementKind;

using Isolation = parser::TransactionModes::Isolation;

// Settings that change what a plain BEGIN opens. A RESET brings back the client's own startup
// value, and so nothing that was not so before.
void add_isolation(const Statement& statement, const SetChange& change, Effects& out) {
  if (change.scope == SetScope::Local || change.action != SetAction::Value) return;
  if (change.parameter == "session_characteristics") {
    const Isolation level = statement.transaction.isolation;
    out.unusual_isolation = true;
    if (level == Isolation::Serializable) out.serializable_default = true;
  } else if (change.parameter == "default_transaction_isolation") {
    const bool committed = change.has_literal && change.literal == "read committed";
    const bool repeatable = change.has_literal && change.literal == "repeatable read";
    if (!committed) out.unusual_isolation = true;
    if (!committed && !repeatable) out.serializable_default = true;
  } else if (change.parameter.starts_with("default_transaction_")) {
    out.unusual_isolation = true;
  }
}

void add_named(const Statement& statement, Effects& out) {
  using enum NamedChange;
  const auto add = [&](NamedChange one) { out.named.push_back({one, statement.identifier}); };
  const auto add_or_all = [&](NamedChange one, NamedChange all) {
    statement.all ? out.named.push_back({all, {}}) : add(one);
  };
  switch (statement.kind) {
  case StatementKind::DeclareCursor: return add(statement.with_hold ? OpenHoldCursor : OpenCursor);
  case StatementKind::CloseCursor: return out.named.push_back({Cleanup, {}});
  case StatementKind::Prepare: return add(Prepare);
  case StatementKind::Deallocate: return add_or_all(Deallocate, DeallocateAll);
  case StatementKind::Listen: return add(Listen);
  case StatementKind::Unlisten: return add_or_all(Unlisten, UnlistenAll);
  case StatementKind::Discard:
    return out.named.push_back({statement.all ? DiscardAll : Cleanup, {}});
  default: break;
  }
}

bool may_change_only_temp(const Statement& statement) {
  return statement.temp_use == parser::TempUse::Drops ||
         statement.temp_use == parser::TempUse::Indexes;
}

void add_temp(const Statement& statement, Effects& out) {
  const bool ddl = statement.kind == StatementKind::Ddl || statement.select_into;
  if (statement.makes_only_temp()) {
    out.named.push_back({NamedChange::CreateTemp, statement.written_relations.front().name});
  } else if (ddl && statement.temp_use != parser::TempUse::None &&
             !may_change_only_temp(statement) && statement.temp_use != parser::TempUse::Routine) {
    out.temp_unclear = true;
    out.unnamed_temp |= statement.creates_temp && !statement.written_relations.empty();
  }
  if (statement.creates_temp) out.may_have_temp = true;
  if (statement.creates_temp || statement.mentions_temp)
    out.lasting_temp |= !statement.makes_only_temp() || !statement.on_commit_drop;
  out.temp_view |= statement.creates_temp && !statement.select_into && !statement.relations.empty();
  if (!statement.mentions_temp || statement.kind == StatementKind::Discard) return;
  // Naming pg_temp in a search_path is enough: with it in front a plain CREATE TABLE makes a temp
  // table.
  out.may_have_temp = true;
  if (!statement.sets.empty() || statement.opaque_effects || statement.kind == StatementKind::Set ||
      statement.kind == StatementKind::Reset) {
    out.temp_unclear = true;
  }
}

void add_unparsed(const Statement& statement, Effects& out) {
  if (statement.guessed && !statement.opaque_effects) return;
  out.code.add(statement.guessed ? parser::CodeEffects::probed()
                                 : parser::CodeEffects::unknown_sql());
  out.opaque_state = true;
  out.may_have_temp = out.lasting_temp = true;
  out.temp_unclear = true;
  out.unusual_isolation = true;
  out.serializable_default = true;
  out.changes_catalog = true;
  out.changed_objects.reset();
}

void add_catalog_change(const Statement& statement, Effects& out) {
  // Other DDL on temp objects may name permanent ones.
  const bool ddl = (statement.kind == StatementKind::Ddl || statement.select_into) &&
                   !statement.makes_only_temp() && statement.temp_use != parser::TempUse::Routine;
  // COMMIT PREPARED may publish another session's DDL.
  if (!ddl && statement.kind != StatementKind::TwoPhase &&
      (statement.kind != StatementKind::Do || !statement.code.has(parser::Effect::RunsDdl)))
    return;
  out.changes_catalog = true;
  out.defines_objects |= ddl && !statement.creates_temp &&
                         (!statement.changed_objects || !statement.changed_objects->empty());
  if (!statement.changed_objects) out.changed_objects.reset();
  if (out.changed_objects)
    out.changed_objects->insert(out.changed_objects->end(), statement.changed_objects->begin(),
                                statement.changed_objects->end());
}

void add_statement(const Statement& statement, Effects& out) {
  if (statement.kind == StatementKind::Unknown) add_unparsed(statement, out);
  if (statement.kind == StatementKind::Do || statement.kind == StatementKind::Call ||
      statement.kind == StatementKind::Load)
    out.opaque_state = true;
  out.code.add(statement.code);
  add_catalog_change(statement, out);
  add_temp(statement, out);
  if (statement.opaque_effects) out.opaque_state = true;
  if (statement.no_transaction_block) out.refuses_block = true;
  for (const SetChange& change : statement.sets) add_isolation(statement, change, out);
  add_named(statement, out);
}

bool calls_only_unlock(const Statement& statement) {
  return std::ranges::all_of(statement.functions, [](const parser::Name& function) {
    return function.name.starts_with("pg_advisory_unlock");
  });
}

// A statement that is, or runs one that is, of this KIND.
bool writes(const Statement& statement, StatementKind kind) {
  if (statement.row_locks || statement.modifying_cte || statement.select_into) return true;
  switch (kind) {
  case StatementKind::Unknown:
  case StatementKind::TwoPhase:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge:
  case StatementKind::Execute:
  case StatementKind::Lock:
  case StatementKind::Call:
  case StatementKind::Do:
  case StatementKind::Vacuum:
  case StatementKind::Ddl:
  case StatementKind::OtherWrite: return true;
  case StatementKind::CopyOther: return !statement.written_relations.empty();
  case StatementKind::Explain:
    return !statement.written_relations.empty() || statement.opaque_effects;
  default: return false;
  }
}

// Functions that are called as x.f are found through a table.
bool may_call_unnamed_code(const Statement& statement) {
  return statement.relations.empty() && !statement.fields.empty();
}

CodeUse code_use(const parser::StatementFacts& facts, const Resolved& resolved) {
  // A write fires the triggers that its table has by now.
  const auto is_unverifiable = [](const Statement& statement) {
    return writes(statement, statement.kind) || may_call_unnamed_code(statement);
  };
  if (std::ranges::any_of(facts.statements, is_unverifiable)) return CodeUse::Unverifiable;
  return resolved.reaches_user_code || resolved.user_functions ? CodeUse::Verifiable
                                                               : CodeUse::None;
}

} // namespace

Effects effects(const parser::StatementFacts& facts, const Resolved& resolved) {
  Effects out;
  for (const Statement& statement : facts.statements) add_statement(statement, out);
  const auto unclassified = [](const Statement& statement) {
    return statement.kind == StatementKind::Unknown;
  };
  out.catalog_by_tag = out.changes_catalog && std::ranges::all_of(facts.statements, unclassified);
  out.only_named_relations = facts.statements.size() == 1 && out.changed_objects &&
                             may_change_only_temp(facts.statements.front());
  if (resolved.user_functions) out.opaque_state = true;
  out.code.add(resolved.code);
  out.session_locks = resolved.session_locks;
  out.only_unlocks = out.session_locks && std::ranges::all_of(facts.statements, calls_only_unlock);
  out.unverified = resolved.unverified;
  out.code_use = code_use(facts, resolved);
  return out;
}

bool counts_as_write(const parser::StatementFacts& facts, const Resolved& resolved) {
  if ((resolved.user_functions && resolved.only_locals.empty()) || resolved.writing_code)
    return true;
  return std::ranges::any_of(facts.statements, [](const Statement& statement) {
    return writes(statement, statement.kind);
  });
}

bool execution_counts_as_write(const parser::StatementFacts& facts, const Resolved& resolved) {
  if (resolved.user_functions || resolved.writing_code) return true;
  return std::ranges::any_of(facts.statements, [](const Statement& statement) {
    return writes(statement,
                  statement.kind == StatementKind::Prepare ? statement.body : statement.kind);
  });
}

bool tag_may_change_catalog(std::string_view tag) {
  static constexpr std::array<std::string_view, 22> kQuiet = {
      "SELECT",  "INSERT",
      "UPDATE",  "DELETE",
      "MERGE",   "COPY",
      "FETCH",   "MOVE",
      "SHOW",    "SET",
      "RESET",   "BEGIN",
      "COMMIT",  "ROLLBACK",
      "EXPLAIN", "SAVEPOINT",
      "RELEASE", "PREPARE",
      "EXECUTE", "DEALLOCATE",
      "LISTEN",  "START TRANSACTION",
  };
  return std::none_of(kQuiet.begin(), kQuiet.end(), [&](std::string_view quiet) {
    return tag == quiet ||
           (tag.starts_with(quiet) && tag.size() > quiet.size() && tag[quiet.size()] == ' ' &&
            tag.find_first_not_of(" 0123456789", quiet.size()) == std::string_view::npos);
  });
}

} // namespace weir::lb
