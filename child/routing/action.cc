#include "child/routing/action.h"

#include "child/protocol/batch.h"
#include "child/routing/resolver.h"
#include "child/routing/tie_use.h"
#include "parser/signal_call.h"

namespace weir::child {
namespace {

bool needs_attention(const Resolution& text, const parser::Statement& statement) {
  const bool is_unclear = statement.opaque_effects || !statement.bound_sets.empty() ||
                          !text.facts->facts.runs.empty() || !text.resolved.missing.empty();
  const bool leaves_state = !text.effects.none() || text.resolved.outlives_reset;
  const bool needs_new_plans = text.resolved.code.has(parser::Effect::FoldsSetting) ||
                               text.effects.code.has(parser::Effect::CreatesTemp);
  return is_unclear || leaves_state || needs_new_plans || text.prepared != lb::PreparedUse::None ||
         parser::calls_signal_function(statement);
}

// A reset must return to the startup value, and pgweir checks the values of its own parameters.
bool is_local_value(const parser::SetChange& change) {
  return change.scope == parser::SetScope::Local && change.action == parser::SetAction::Value &&
         !change.to_default && !change.parameter.starts_with("pgweir.");
}

} // namespace

Action action_of(const Resolution& text) {
  using enum parser::StatementKind;
  const parser::Statement* only = only_statement(text.facts);
  if (only == nullptr || needs_attention(text, *only)) return Action::General;
  if (text.plain) return Action::Read;
  if (!only->sets.empty()) {
    const bool only_sets = only->kind == Set || only_calls_set_config(*only);
    return only_sets && std::ranges::all_of(only->sets, is_local_value) ? Action::Control
                                                                        : Action::General;
  }
  if (is_one_of(only->kind, Select, Insert, Update, Delete, Merge)) return Action::Write;
  const bool is_control = is_one_of(only->kind, Savepoint, Release, Commit, Rollback);
  return is_control && !only->transaction.chain ? Action::Control : Action::General;
}

} // namespace weir::child
