#include "parser/routines/temp_routines.h"

#include <span>
#include <vector>

#include "parser/routines/routine.h"

namespace weir::parser {
namespace {

// The function's own name if it is written as pg_temp.name, otherwise empty.
std::string_view temp_routine_name(std::span<PgQuery__Node* const> parts) {
  return parts.size() == 2 && string_of(parts[0]) == "pg_temp" ? string_of(parts[1])
                                                               : std::string_view();
}

// Unknown code for other languages, and for a function with a SET clause or a BEGIN ATOMIC body.
Statement analyze_temp_routine(const PgQuery__CreateFunctionStmt& create) {
  std::string_view language;
  std::string_view body;
  for (const PgQuery__Node* node : std::span(create.options, create.n_options)) {
    const auto* option = as<PgQuery__DefElem>(node);
    if (option == nullptr || option->arg == nullptr) continue;
    const std::string_view name = text_of(option->defname);
    if (name == "set") return unknown_code();
    if (name == "language") language = string_of(option->arg);
    const auto* list = as<PgQuery__List>(option->arg);
    if (name == "as" && list != nullptr && list->n_items == 1) body = string_of(list->items[0]);
  }
  if (body.empty()) return unknown_code();
  if (language == "sql") return analyze_sql(body);
  if (language != "plpgsql") return unknown_code();
  std::vector<std::string> arguments;
  for (const PgQuery__Node* node : std::span(create.parameters, create.n_parameters)) {
    if (node->node_case == PG_QUERY__NODE__NODE_FUNCTION_PARAMETER)
      arguments.emplace_back(text_of(node->function_parameter->name));
  }
  const bool returns_set = create.return_type != nullptr && create.return_type->setof != 0;
  return analyze_plpgsql({.body = body, .arguments = arguments, .returns_set = returns_set});
}

} // namespace

void TempRoutines::add(const PgQuery__Node& node, StatementFacts& facts) {
  if (const auto* create = as<PgQuery__CreateFunctionStmt>(&node)) return on_create(*create, facts);
  if (routines_.empty()) return;
  if (const auto* drop = as<PgQuery__DropStmt>(&node)) return on_drop(*drop, facts);
  if (facts.statements.back().kind == StatementKind::Select) inline_calls(facts.statements.back());
}

void TempRoutines::on_create(const PgQuery__CreateFunctionStmt& create, StatementFacts& facts) {
  const std::string_view name = temp_routine_name({create.funcname, create.n_funcname});
  if (name.empty()) return;
  const Statement body = analyze_temp_routine(create);
  const auto [routine, added] =
      routines_.try_emplace(std::string(name), Routine{facts.statements.size() - 1, body});
  if (!added) merge_code(body, routine->second.body); // an overload
}

void TempRoutines::on_drop(const PgQuery__DropStmt& drop, StatementFacts& facts) {
  const bool drops_one_function = drop.remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION &&
                                  drop.behavior != PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE &&
                                  drop.n_objects == 1;
  if (!drops_one_function || drop.objects[0]->node_case != PG_QUERY__NODE__NODE_OBJECT_WITH_ARGS)
    return;
  const PgQuery__ObjectWithArgs& function = *drop.objects[0]->object_with_args;
  const auto routine = routines_.find(temp_routine_name({function.objname, function.n_objname}));
  if (routine == routines_.end()) return;
  facts.statements[routine->second.created_by].temp_use = TempUse::Routine;
  facts.statements.back().temp_use = TempUse::Routine;
  routines_.erase(routine);
}

void TempRoutines::inline_calls(Statement& statement) const {
  for (const auto& [name, routine] : routines_) {
    if (std::erase(statement.functions, Name{"pg_temp", name}) == 0) continue;
    merge_code(routine.body, statement);
    statement.code.add(Effect::NeedsPrimary);
    statement.opaque_effects = true;
  }
}

// A function that stays can later be called as an overload of one whose body is known.
void TempRoutines::finish(StatementFacts& facts) const {
  for (const auto& [name, routine] : routines_) {
    Statement& create = facts.statements[routine.created_by];
    create.opaque_effects = true;
    create.code.add(Effect::NeedsReset);
  }
}

} // namespace weir::parser
