#include "parser/settings/setting_list.h"

#include <array>

namespace weir::parser {
namespace {

using List = SetConfigCall::List;

// column or alias.column
bool is_column(const PgQuery__Node* node, std::string_view name) {
  const auto* column = as<PgQuery__ColumnRef>(node);
  return column != nullptr && column->n_fields <= 2 && !name.empty() &&
         last_name(column->n_fields, column->fields) == name;
}

// column->>index
bool is_element(const PgQuery__Node* node, std::string_view column, int index) {
  const auto* expression = as<PgQuery__AExpr>(node);
  if (expression == nullptr || expression->kind != PG_QUERY__A__EXPR__KIND__AEXPR_OP ||
      expression->n_name != 1 || string_of(expression->name[0]) != "->>")
    return false;
  const auto* constant = as<PgQuery__AConst>(expression->rexpr);
  const bool has_index = constant != nullptr &&
                         constant->val_case == PG_QUERY__A__CONST__VAL_IVAL &&
                         constant->ival->ival == index;
  return has_index && is_column(expression->lexpr, column);
}

// The function that is the whole FROM item, or null.
const PgQuery__FuncCall* only_function(const PgQuery__RangeFunction& range) {
  if (range.n_functions != 1 || range.ordinality != 0) return nullptr;
  const auto* function = as<PgQuery__List>(range.functions[0]);
  return function != nullptr && function->n_items > 0 ? as<PgQuery__FuncCall>(function->items[0])
                                                      : nullptr;
}

List list_of(const PgQuery__FuncCall& function) {
  const std::string_view name = builtin_name(function);
  if (function.n_args == 2) return name == "unnest" ? List::Arrays : List::None;
  if (function.n_args != 1) return List::None;
  if (name == "json_array_elements" || name == "jsonb_array_elements") return List::JsonPairs;
  if (name == "json_each_text") return List::JsonObject;
  return name == "jsonb_each_text" ? List::JsonbObject : List::None;
}

// The number of a parameter, also under a cast that keeps the list's values. Otherwise 0.
int parameter_in(const PgQuery__Node* node, List list) {
  if (const auto* cast = as<PgQuery__TypeCast>(node)) {
    const PgQuery__TypeName& type = *cast->type_name;
    const std::string_view name = last_name(type.n_names, type.names);
    const bool is_text = (name == "text" || name == "varchar") && type.n_typmods == 0;
    if (list == List::Arrays ? is_text : name == "json" || name == "jsonb") node = cast->arg;
  }
  const auto* parameter = as<PgQuery__ParamRef>(node);
  return parameter != nullptr ? std::max(parameter->number, 0) : 0;
}

// The names of the function's first two columns.
std::array<std::string_view, 2> columns_of(const PgQuery__Alias* alias, List list) {
  std::array<std::string_view, 2> columns;
  if (list == List::JsonObject || list == List::JsonbObject) columns = {"key", "value"};
  if (alias == nullptr) return columns;
  if (list == List::JsonPairs) columns[0] = text_of(alias->aliasname);
  for (std::size_t i = 0; i < std::min(alias->n_colnames, columns.size()); ++i)
    columns.at(i) = string_of(alias->colnames[i]);
  return columns;
}

} // namespace

std::optional<SetConfigCall> setting_list_call(const PgQuery__FuncCall& call,
                                               const PgQuery__Node& from) {
  const auto* range = as<PgQuery__RangeFunction>(&from);
  const PgQuery__FuncCall* function = range != nullptr ? only_function(*range) : nullptr;
  const List list = function != nullptr ? list_of(*function) : List::None;
  if (list == List::None) return std::nullopt;
  const auto [first, second] = columns_of(range->alias, list);
  const bool passes_columns =
      list == List::JsonPairs
          ? is_element(call.args[0], first, 0) && is_element(call.args[1], first, 1)
          : is_column(call.args[0], first) && is_column(call.args[1], second);
  const int names = parameter_in(function->args[0], list);
  const int values = parameter_in(function->args[function->n_args - 1], list);
  if (!passes_columns || names == 0 || values == 0) return std::nullopt;
  return SetConfigCall{.name = {names, {}}, .value = {values, {}}, .is_local = {}, .list = list};
}

} // namespace weir::parser
