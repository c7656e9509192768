#include "parser/settings/set_facts.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "parser/lexical.h"
#include "parser/names.h"
#include "parser/settings/bound_list.h"
#include "parser/settings/bound_sets.h"
#include "parser/settings/setting_list.h"

namespace weir::parser {
namespace {

using Isolation = TransactionModes::Isolation;

// A server still knows two of its parameters by their old names.
void assign_parameter(std::string& name, std::string_view written) {
  name = written;
  for (char& c : name) c = lower(c);
  if (std::string_view(name) == "sort_mem") name = "work_mem";
  if (std::string_view(name) == "vacuum_mem") name = "maintenance_work_mem";
}

std::string parameter_named(std::string_view written) {
  std::string name;
  assign_parameter(name, written);
  return name;
}

Isolation isolation_of(std::string_view level) {
  if (level == "serializable") return Isolation::Serializable;
  if (level == "repeatable read") return Isolation::RepeatableRead;
  if (level == "read committed") return Isolation::ReadCommitted;
  if (level == "read uncommitted") return Isolation::ReadUncommitted;
  return Isolation::Unset;
}

// The text of a constant as SET would take it; false: NULL, a bit string or none.
bool literal_text(const PgQuery__Node* node, std::string& out) {
  const auto* constant = as<PgQuery__AConst>(node);
  if (constant == nullptr || constant->isnull != 0) return false;
  switch (constant->val_case) {
  case PG_QUERY__A__CONST__VAL_SVAL: out = text_of(constant->sval->sval); return true;
  case PG_QUERY__A__CONST__VAL_IVAL: out = std::to_string(constant->ival->ival); return true;
  case PG_QUERY__A__CONST__VAL_FVAL: out = text_of(constant->fval->fval); return true;
  case PG_QUERY__A__CONST__VAL_BOOLVAL:
    out = constant->boolval->boolval != 0 ? "true" : "false";
    return true;
  default: return false;
  }
}

Tristate tristate_of(std::string_view value) {
  if (value == "on" || value == "true" || value == "yes" || value == "1") return Tristate::Yes;
  if (value == "off" || value == "false" || value == "no" || value == "0") return Tristate::No;
  return Tristate::Unset;
}

// A mode named PARAMETER ("transaction_isolation" ...) with VALUE; false: not understood.
bool set_mode(std::string_view parameter, std::string_view value, TransactionModes& modes) {
  if (parameter == "transaction_isolation") {
    modes.isolation = isolation_of(value);
    return modes.isolation != Isolation::Unset;
  }
  const Tristate state = tristate_of(value);
  if (parameter == "transaction_read_only") modes.read_only = state;
  if (parameter == "transaction_deferrable") modes.deferrable = state;
  return state != Tristate::Unset;
}

// SET TRANSACTION ..., SET transaction_read_only = ..., RESET TRANSACTION ISOLATION LEVEL: of the
// open block only.
void read_set_transaction(const PgQuery__VariableSetStmt& set, std::string_view name,
                          Statement& out) {
  out.kind = StatementKind::SetTransaction;
  if (name == "transaction") {
    out.identifier = "transaction";
    read_modes(set.n_args, set.args, out.transaction);
    return;
  }
  out.identifier = name == "transaction snapshot" ? std::string_view("transaction_snapshot") : name;
  if (name == "transaction snapshot") return;
  std::string value;
  const bool plain = set.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE && set.n_args == 1 &&
                     literal_text(set.args[0], value);
  if (!plain || !set_mode(name, lower(value), out.transaction)) out.opaque_effects = true;
}

// A literal of the server: quotes doubled, backslashes only in the E'' form, which means the same
// everywhere.
void append_quoted(std::string& out, std::string_view text) {
  if (text.find('\\') != std::string_view::npos) out += 'E';
  out += '\'';
  while (true) {
    const auto* special = std::ranges::find_if(text, [](char c) { return c == '\'' || c == '\\'; });
    out += std::string_view(text.begin(), special);
    if (special == text.end()) break;
    out.append(2, *special);
    text = {special + 1, text.end()};
  }
  out += '\'';
}

const PgQuery__FuncCall* call_of(const PgQuery__Node* node) {
  const auto* target = as<PgQuery__ResTarget>(node);
  return target != nullptr ? as<PgQuery__FuncCall>(target->val) : nullptr;
}

bool is_set_config(const PgQuery__FuncCall& call) {
  const bool is_plain_call = call.n_agg_order == 0 && call.agg_filter == nullptr &&
                             call.over == nullptr && call.agg_distinct == 0 &&
                             call.func_variadic == 0;
  return is_plain_call && call.n_args == 3 && call.n_funcname <= 2 &&
         builtin_name(call) == "set_config";
}

const PgQuery__Node* without_cast(const PgQuery__Node* node) {
  const auto* cast = as<PgQuery__TypeCast>(node);
  if (cast == nullptr) return node;
  const PgQuery__TypeName& type = *cast->type_name;
  const std::string_view name = last_name(type.n_names, type.names);
  const bool keeps_value = type.n_typmods == 0 && (name == "text" || name == "varchar" ||
                                                   name == "bool" || name == "boolean");
  return keeps_value ? cast->arg : node;
}

std::optional<SetConfigCall::Argument> read_argument(const PgQuery__Node* node) {
  node = without_cast(node);
  if (const auto* parameter = as<PgQuery__ParamRef>(node); parameter && parameter->number > 0)
    return SetConfigCall::Argument{parameter->number, {}};
  const auto* constant = as<PgQuery__AConst>(node);
  std::string text;
  if (constant != nullptr && constant->isnull != 0) return SetConfigCall::Argument{};
  if (!literal_text(node, text) || (constant->val_case != PG_QUERY__A__CONST__VAL_SVAL &&
                                    constant->val_case != PG_QUERY__A__CONST__VAL_BOOLVAL))
    return std::nullopt;
  return SetConfigCall::Argument{0, std::move(text)};
}

std::optional<SetConfigCall> read_call(const PgQuery__FuncCall& call) {
  auto name = read_argument(call.args[0]);
  auto value = read_argument(call.args[1]);
  auto is_local = read_argument(call.args[2]);
  if (!name || !value || !is_local) return std::nullopt;
  return SetConfigCall{std::move(*name), std::move(*value), std::move(*is_local)};
}

// A Boolean parameter comes as text or as one byte.
Tristate boolean_of(std::string_view value) {
  if (value == "true" || value == "t" || value == "\x01") return Tristate::Yes;
  if (value == "false" || value == "f" || value == std::string_view("\0", 1)) return Tristate::No;
  return tristate_of(lower(value));
}

std::optional<SetConfigCall> read_list_call(const PgQuery__SelectStmt& select) {
  const PgQuery__FuncCall* call = call_of(select.target_list[0]);
  if (select.n_target_list != 1 || call == nullptr || !is_set_config(*call)) return std::nullopt;
  const auto is_local = read_argument(call->args[2]);
  auto list = setting_list_call(*call, *select.from_clause[0]);
  if (!list || !is_local || boolean_of(is_local->value.value_or("")) != Tristate::Yes)
    return std::nullopt;
  list->is_local = *is_local;
  return list;
}

// Overwrites every member that a call of set_config() can change.
bool assign_change(const SetConfigCall& call, std::span<const BoundValue> values,
                   SetChange& change) {
  const int last = std::max({call.name.parameter, call.value.parameter, call.is_local.parameter});
  if (std::cmp_greater(last, values.size())) return false;
  const auto value_of = [&](const SetConfigCall::Argument& argument) {
    const auto number = static_cast<std::size_t>(argument.parameter);
    return number > 0 ? values[number - 1] : BoundValue(argument.value);
  };
  const BoundValue name = value_of(call.name);
  const BoundValue value = value_of(call.value);
  const Tristate local = boolean_of(value_of(call.is_local).value_or(""));
  if (!name || local == Tristate::Unset || (!value && local == Tristate::Yes)) return false;
  assign_parameter(change.parameter, *name);
  const std::string_view parameter = change.parameter;
  if (is_transaction_setting(parameter) || parameter == "seed") return false;
  change.action = value ? SetAction::Value : SetAction::Reset;
  change.scope = local == Tristate::Yes ? SetScope::Local : SetScope::Session;
  change.has_literal = value.has_value();
  change.literal = value.value_or("");
  change.replay.clear();
  append_quoted(change.replay += "SELECT pg_catalog.set_config(", *name);
  change.replay += ", ";
  if (value) append_quoted(change.replay, *value);
  if (!value) change.replay += "NULL";
  change.replay += local == Tristate::Yes ? ", true)" : ", false)";
  return true;
}

bool assign_changes(const std::vector<SetConfigCall>& calls, std::span<const BoundValue> values,
                    std::vector<SetChange>& sets) {
  sets.resize(calls.size());
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (!assign_change(calls[i], values, sets[i])) return false;
  }
  return true;
}

bool sets_list(const Statement& select) {
  return !select.bound_sets.empty() && select.bound_sets.front().is_list();
}

// The schemas of SET search_path as set_config would take them; false if one of them cannot be said
// there.
bool path_text(const PgQuery__VariableSetStmt& set, std::string& out) {
  for (std::size_t i = 0; i < set.n_args; ++i) {
    std::string schema;
    if (!literal_text(set.args[i], schema)) return false;
    const bool simple = std::all_of(schema.begin(), schema.end(), [](char c) {
      return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '$';
    });
    if (schema.empty() && set.n_args > 1) return false;
    out += (i == 0 ? "" : ", ") + (simple ? schema : double_quoted(schema));
  }
  return set.n_args > 0;
}

// The parameter is fixed for the whole cluster, belongs to the session, or shapes the results of
// ordinary reads, so that load balancing already needs the same default on every node.
bool is_same_on_all_nodes(std::string_view parameter) {
  static constexpr std::string_view kNames[] = {"application_name",
                                                "bytea_output",
                                                "client_encoding",
                                                "datestyle",
                                                "default_text_search_config",
                                                "extra_float_digits",
                                                "intervalstyle",
                                                "is_superuser",
                                                "lc_monetary",
                                                "lc_numeric",
                                                "lc_time",
                                                "role",
                                                "row_security",
                                                "search_path",
                                                "session_authorization",
                                                "standard_conforming_strings",
                                                "timezone"};
  return same_everywhere(parameter) || std::ranges::find(kNames, parameter) != std::end(kNames);
}

} // namespace

void read_modes(std::size_t count, PgQuery__Node* const* options, TransactionModes& modes) {
  for (std::size_t i = 0; i < count; ++i) {
    const auto* option = as<PgQuery__DefElem>(options[i]);
    std::string value;
    if (option == nullptr || !literal_text(option->arg, value)) continue;
    set_mode(text_of(option->defname), lower(value), modes);
  }
}

void read_set(const PgQuery__VariableSetStmt& set, std::string_view text, Statement& out) {
  const std::string name = parameter_named(text_of(set.name));
  if (name == "transaction" || name == "transaction snapshot" || is_transaction_setting(name)) {
    read_set_transaction(set, name, out);
    return;
  }
  if (name == "seed") { // no value that a session keeps: it begins the numbers of random() anew
    out.identifier = name;
    out.opaque_effects = true;
    return;
  }
  SetChange change;
  change.scope = set.is_local != 0 ? SetScope::Local : SetScope::Session;
  change.parameter = name == "session characteristics" ? "session_characteristics" : name;
  switch (set.kind) {
  case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE:
    change.has_literal = name == "search_path"
                             ? path_text(set, change.literal)
                             : set.n_args == 1 && literal_text(set.args[0], change.literal);
    break;
  case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_DEFAULT: change.to_default = true; break;
  case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI:
    if (change.parameter != "session_characteristics") out.opaque_effects = true;
    read_modes(set.n_args, set.args, out.transaction);
    break;
  case PG_QUERY__VARIABLE_SET_KIND__VAR_RESET:
    out.kind = StatementKind::Reset;
    change.action = SetAction::Reset;
    break;
  case PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL:
    out.kind = StatementKind::Reset;
    out.all = true;
    change.action = SetAction::ResetAll;
    change.parameter.clear();
    break;
  default: // FROM CURRENT
    out.identifier = change.parameter;
    out.opaque_effects = true;
    return;
  }
  out.identifier = change.parameter;
  change.replay = without_tail(text);
  out.sets.push_back(std::move(change));
}

std::vector<const PgQuery__FuncCall*> read_set_config(const PgQuery__SelectStmt& select,
                                                      Statement& out) {
  // Anything beside the target list may keep the calls from being made, or make them more than
  // once.
  if (select.n_target_list == 0 || select.n_from_clause > 1 || select.where_clause != nullptr ||
      select.n_group_clause > 0 || select.having_clause != nullptr || select.n_sort_clause > 0 ||
      select.limit_count != nullptr || select.limit_offset != nullptr ||
      select.with_clause != nullptr || select.larg != nullptr || select.into_clause != nullptr ||
      select.n_distinct_clause > 0 || select.n_locking_clause > 0 || select.n_window_clause > 0) {
    return {};
  }
  if (select.n_from_clause == 1) {
    if (auto list = read_list_call(select)) out.bound_sets = {std::move(*list)};
    return {};
  }
  std::vector<const PgQuery__FuncCall*> calls;
  std::vector<SetConfigCall> arguments;
  for (std::size_t i = 0; i < select.n_target_list; ++i) {
    const PgQuery__FuncCall* call = call_of(select.target_list[i]);
    const auto one = call != nullptr && is_set_config(*call) ? read_call(*call) : std::nullopt;
    if (!one) return {};
    calls.push_back(call);
    arguments.push_back(*one);
  }
  out.bound_sets = std::move(arguments);
  const std::optional<Statement> constant = bind_set_config(out, {});
  if (!constant) return {};
  out = *constant;
  return calls;
}

bool bind_changes(const Statement& select, std::span<const BoundValue> values,
                  std::vector<SetChange>& sets) {
  if (!sets_list(select)) return assign_changes(select.bound_sets, values, sets);
  const auto text_of_list = [&](const SetConfigCall::Argument& argument) {
    const auto number = static_cast<std::size_t>(argument.parameter);
    return number <= values.size() ? values[number - 1].value_or("") : std::string_view();
  };
  const SetConfigCall& call = select.bound_sets.front();
  const auto calls = read_bound_list(call.list, text_of_list(call.name), text_of_list(call.value));
  return calls && assign_changes(*calls, values, sets);
}

std::optional<Statement> bind_set_config(const Statement& select,
                                         std::span<const BoundValue> values) {
  // The other names of a list's statement only take the list apart.
  Statement bound = sets_list(select) ? Statement() : select;
  if (!bind_changes(select, values, bound.sets)) return std::nullopt;
  bound.kind = StatementKind::Select;
  bound.bound_sets.clear();
  for (const SetChange& change : bound.sets) bound.mentions_temp |= contains_temp(change.literal);
  bound.opaque_effects = false;
  bound.code = {};
  return bound;
}

void add_set_config_effects(const PgQuery__FuncCall& call, CodeEffects& code) {
  const auto constant = [&](std::size_t index) {
    const auto argument = call.n_args == 3 ? read_argument(call.args[index]) : std::nullopt;
    return argument ? argument->value : std::nullopt;
  };
  const std::optional<std::string> name = constant(0);
  code.add_local_setting(name ? parameter_named(*name) : std::string(kPlaceholderPrefix));
  if (boolean_of(constant(2).value_or("")) == Tristate::Yes && lower(name.value_or("")) != "seed")
    return;
  if (name) return code.add_parameter(parameter_named(*name));
  const bool is_passed = call.n_args == 3 && read_argument(call.args[0]);
  code.add_computed_name(is_passed ? Effect::SetsPassedName : Effect::SetsUnknownName);
}

bool add_setting_read_by(const PgQuery__FuncCall& call, CodeEffects& code) {
  if (builtin_name(call) != "current_setting" || call.n_args == 0) return false;
  const auto argument = read_argument(call.args[0]);
  if (!argument || argument->parameter != 0) code.add(CustomSettings{.read = kAllSettings});
  if (!argument || !argument->value) return false;
  const std::string name = lower(*argument->value);
  code.add(CustomSettings{.read = setting_bit(name)});
  return name.find('.') != std::string::npos || is_same_on_all_nodes(name);
}

} // namespace weir::parser
