#include "child/session/tracking/plan_effects.h"

#include <algorithm>

#include "analysis/builtin.h"
#include "parser/names.h"

namespace weir::child {
namespace {

// It has not been looked up, and is not known as one of PostgreSQL's own.
bool is_new_function(const lb::Missing& one) {
  return one.kind == shmem::FactKind::Function && !parser::is_now_like(one.name) &&
         lb::builtin_function(one.name) == lb::BuiltinFunction::NeedsPrimary;
}

// The end of a transaction or savepoint undoes SET LOCAL, and may undo SET.
bool may_change_path(const Resolution& text, bool in_transaction) {
  using enum parser::StatementKind;
  const auto sets_path = [](const parser::SetChange& change) {
    return change.parameter.empty() || change.parameter == "search_path" ||
           is_identity(change.parameter);
  };
  return std::ranges::any_of(text.facts->facts.statements, [&](const auto& one) {
    return one.kind == Discard || std::ranges::any_of(one.sets, sets_path) ||
           (in_transaction && is_one_of(one.kind, Commit, Rollback, RollbackTo, TwoPhase));
  });
}

bool reads_only_named_settings(const Resolution& text) {
  const auto only_reads = [](const parser::Statement& one) {
    return is_one_of(one.kind, parser::StatementKind::Select, parser::StatementKind::Show);
  };
  return text.effects.code_use == lb::CodeUse::None && text.effects.none() &&
         std::ranges::all_of(text.facts->facts.statements, only_reads);
}

} // namespace

bool may_change_search_path(const SessionCore& core, const RoutePlan& plan) {
  const bool by_statement = plan.any_text(
      [&](const Resolution& text) { return may_change_path(text, !core.transaction.idle()); });
  // pgweir itself may have answered a ROLLBACK TO.
  return by_statement || (core.transaction.deferred() && core.state.has_savepoints());
}

bool may_create_in_temp(const SessionCore& core) {
  const auto path = core.state.literal("search_path");
  return path ? path->find("pg_temp") != std::string_view::npos
              : core.client.shares_connections() && core.state.has_set("search_path");
}

bool may_hide_relation(const SessionCore& core, const RoutePlan& plan) {
  const auto hides = [&](const lb::NamedEffect& effect) {
    return effect.change == lb::NamedChange::CreateTemp &&
           core.client.services.resolver.may_have_relation(effect.name, core.parsing.id());
  };
  return plan.any_text([&](const Resolution& text) {
    const bool is_by_code = text.effects.code.has(parser::Effect::CreatesTemp) ||
                            std::ranges::any_of(text.resolved.missing, is_new_function);
    return is_by_code || text.effects.unnamed_temp ||
           std::ranges::any_of(text.effects.named, hides);
  });
}

void note_custom_settings(const RoutePlan& plan, bool stands_alone, CustomSettingUse& use) {
  using enum CustomSettingUse::Reach;
  for (const RoutePlan::Entry& entry : plan.entries) {
    use.add(entry.text->resolved.code.custom());
    if (entry.executed != nullptr) use.add(entry.executed->resolved.code.custom());
  }
  const auto may_read = [](const lb::Missing& one) {
    return one.kind == shmem::FactKind::Relation || is_new_function(one);
  };
  if (plan.any(
          [&](auto& one) { return std::ranges::any_of(one.text->resolved.missing, may_read); }))
    return use.on_batch(Lookup);
  const bool is_known =
      !plan.entries.empty() && !plan.any_text(std::not_fn(reads_only_named_settings));
  use.on_batch(stands_alone && is_known ? Nothing : LaterRequests);
}

} // namespace weir::child
