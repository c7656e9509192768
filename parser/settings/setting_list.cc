#include "parser/settings/setting_list.h"

#include <boost/json.hpp>

namespace weir::parser {
namespace {

// alias->>index
bool is_element(const PgQuery__Node* node, std::string_view alias, int index) {
  const auto* expression = as<PgQuery__AExpr>(node);
  if (expression == nullptr || expression->kind != PG_QUERY__A__EXPR__KIND__AEXPR_OP ||
      expression->n_name != 1 || string_of(expression->name[0]) != "->>")
    return false;
  const auto* column = as<PgQuery__ColumnRef>(expression->lexpr);
  const auto* constant = as<PgQuery__AConst>(expression->rexpr);
  const bool has_index = constant != nullptr &&
                         constant->val_case == PG_QUERY__A__CONST__VAL_IVAL &&
                         constant->ival->ival == index;
  return has_index && column && column->n_fields == 1 && string_of(column->fields[0]) == alias;
}

// The argument of json_array_elements(), if that is the whole FROM item.
const PgQuery__Node* expanded_array(const PgQuery__RangeFunction& range) {
  if (range.n_functions != 1 || range.ordinality != 0) return nullptr;
  const auto* function = as<PgQuery__List>(range.functions[0]);
  if (function == nullptr || function->n_items == 0) return nullptr;
  const auto* call = as<PgQuery__FuncCall>(function->items[0]);
  if (call == nullptr) return nullptr;
  const bool is_builtin = call->n_funcname == 1 || string_of(call->funcname[0]) == "pg_catalog";
  const std::string_view name = string_of(call->funcname[call->n_funcname - 1]);
  const bool expands = name == "json_array_elements" || name == "jsonb_array_elements";
  return is_builtin && expands && call->n_args == 1 ? call->args[0] : nullptr;
}

const PgQuery__Node* without_json_cast(const PgQuery__Node* node) {
  const auto* cast = as<PgQuery__TypeCast>(node);
  if (cast == nullptr) return node;
  const std::string_view name = string_of(cast->type_name->names[cast->type_name->n_names - 1]);
  return name == "json" || name == "jsonb" ? cast->arg : node;
}

} // namespace

std::optional<int> setting_list_parameter(const PgQuery__FuncCall& call,
                                          const PgQuery__Node& from) {
  const auto* range = as<PgQuery__RangeFunction>(&from);
  const PgQuery__Node* array = range != nullptr ? expanded_array(*range) : nullptr;
  if (array == nullptr || range->alias == nullptr) return std::nullopt;
  const PgQuery__Alias* alias = range->alias;
  const std::string_view element =
      alias->n_colnames == 0 ? text_of(alias->aliasname) : string_of(alias->colnames[0]);
  if (!is_element(call.args[0], element, 0) || !is_element(call.args[1], element, 1))
    return std::nullopt;
  const auto* parameter = as<PgQuery__ParamRef>(without_json_cast(array));
  if (parameter == nullptr || parameter->number <= 0) return std::nullopt;
  return parameter->number;
}

std::optional<std::vector<SetConfigCall>> read_setting_list(std::string_view json) {
  constexpr std::size_t kMaxSettings = 200;
  // The bytes of such an escape depend on the encodings.
  if (json.find("\\u") != std::string_view::npos) return std::nullopt;
  boost::system::error_code error;
  const boost::json::value list = boost::json::parse(json, error);
  if (error || !list.is_array() || list.get_array().size() > kMaxSettings) return std::nullopt;
  std::vector<SetConfigCall> calls;
  for (const boost::json::value& element : list.get_array()) {
    const boost::json::array* pair = element.if_array();
    if (pair == nullptr || pair->size() != 2 || !pair->front().is_string() ||
        !pair->back().is_string())
      return std::nullopt;
    calls.push_back({{0, std::string(pair->front().get_string())},
                     {0, std::string(pair->back().get_string())},
                     {0, "true"}});
  }
  return calls;
}

} // namespace weir::parser
