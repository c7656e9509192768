#include "parser/routines/plpgsql.h"

#include <fmt/format.h>
#include <pg_query.h>

#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>

#ifdef WEIR_LEAK_SANITIZER
#include <sanitizer/lsan_interface.h>
#endif

namespace weir::parser {
namespace {

namespace json = boost::json;
using StepKind = PlpgsqlStep::Kind;

std::string create_function(const PlpgsqlSource& source) {
  std::string arguments;
  for (std::size_t i = 0; i < source.arguments.size(); ++i) {
    arguments += fmt::format("{}\"${}\" text", i == 0 ? "" : ", ", i + 1); // for ALIAS FOR $1
    if (!source.arguments[i].empty())
      arguments +=
          fmt::format(", \"{}\" text", boost::replace_all_copy(source.arguments[i], "\"", "\"\""));
  }
  const char* const result = source.trigger       ? "trigger"
                             : source.returns_set ? "SETOF record"
                                                  : "text";
  return fmt::format("CREATE FUNCTION f({}) RETURNS {} LANGUAGE plpgsql AS '{}'", arguments, result,
                     boost::replace_all_copy(std::string(source.body), "'", "''"));
}

std::optional<json::value> parse_tree(const std::string& statement) {
#ifdef WEIR_LEAK_SANITIZER
  const __lsan::ScopedDisabler known_leak; // libpg_query loses one byte for each body it rejects
#endif
  const std::unique_ptr<PgQueryPlpgsqlParseResult, void (*)(PgQueryPlpgsqlParseResult*)> result(
      new PgQueryPlpgsqlParseResult(pg_query_parse_plpgsql(statement.c_str())), [](auto* parsed) {
        pg_query_free_plpgsql_parse_result(*parsed);
        delete parsed;
      });
  if (result->error != nullptr || result->plpgsql_funcs == nullptr) return std::nullopt;
  json::parse_options options;
  options.max_depth = 300;
  options.allow_invalid_utf8 = options.allow_trailing_commas = true;
  boost::system::error_code error;
  json::value tree = json::parse(result->plpgsql_funcs, error, {}, options);
  return error ? std::nullopt : std::optional(std::move(tree));
}

const json::value* member(const json::value* value, std::string_view key) {
  return value != nullptr && value->is_object() ? value->get_object().if_contains(key) : nullptr;
}

std::string text_at(const json::value* value, std::string_view key) {
  const json::value* text = member(value, key);
  return text != nullptr && text->is_string() ? std::string(text->get_string()) : std::string();
}

// What the expression in `field` of a `node` is.
StepKind kind_of(std::string_view node, std::string_view field) {
  if (field == "dynquery") return StepKind::Execute;
  if (field == "query")
    return node.starts_with("PLpgSQL_stmt_dyn") ? StepKind::Execute : StepKind::Sql;
  if (field == "sqlstmt" || field == "cursor_explicit_expr" || field == "argquery" ||
      node == "PLpgSQL_stmt_perform" || node == "PLpgSQL_stmt_call")
    return StepKind::Sql;
  if (field == "default_val") return StepKind::Default;
  return node == "PLpgSQL_stmt_assign" ? StepKind::Assignment : StepKind::Expression;
}

// Visits every node, so that SQL in statements of newer versions is found too.
class TreeReader {
public:
  TreeReader(const json::value& function, const json::array& datums) : datums_(datums) {
    visit(function, {}, nullptr);
    for (const std::string& name : changed_otherwise_) result_.assigned_only.erase(name);
  }
  PlpgsqlFunction take() { return std::move(result_); }

private:
  // A number that is 0 is omitted.
  std::string variable_at(const json::value* node, std::string_view key) const {
    const json::value* number = member(node, key);
    const auto index =
        static_cast<std::size_t>(number != nullptr && number->is_int64() ? number->get_int64() : 0);
    return text_at(member(datums_.if_contains(index), "PLpgSQL_var"), "refname");
  }

  void visit(const json::value& value, std::string_view type, const json::value* node) {
    if (value.is_array()) {
      for (const json::value& element : value.get_array()) visit(element, type, node);
    }
    if (!value.is_object()) return;
    for (const auto& [key, child] : value.get_object()) {
      if (const json::value* expression = member(&child, "PLpgSQL_expr")) {
        add_step(kind_of(type, key), text_at(expression, "query"), node);
      } else if (key.starts_with("PLpgSQL_")) {
        on_node(key, child);
        visit(child, key, &child);
      } else {
        visit(child, type, node);
      }
    }
    if (type == "PLpgSQL_row")
      changed_otherwise_.insert(text_at(&value, "name")); // a target of INTO or FOR
  }

  void add_step(StepKind kind, std::string text, const json::value* node) {
    result_.steps.push_back(
        {kind, std::move(text),
         kind == StepKind::Default ? text_at(node, "refname") : variable_at(node, "varno")});
  }

  void on_node(std::string_view type, const json::value& node) {
    type.remove_prefix(std::string_view("PLpgSQL_").size());
    if (type == "expr") result_.steps.push_back({StepKind::Expression, text_at(&node, "query")});
    if (type == "stmt_open" || type == "stmt_fetch" || type == "stmt_close")
      result_.steps.push_back({StepKind::Cursor});
    if (type == "stmt_commit" || type == "stmt_rollback")
      result_.steps.push_back({StepKind::EndTransaction});
    if (type == "stmt_foreach_a") changed_otherwise_.insert(variable_at(&node, "varno"));
    if (type == "diag_item") changed_otherwise_.insert(variable_at(&node, "target"));
    // An OUT argument of a procedure.
    if (type == "stmt_call") calls_ = true;
    if (type == "var") on_variable(node);
    if (calls_) result_.assigned_only.clear();
  }

  // Only declared variables have a line. One whose name is used twice is not followed.
  void on_variable(const json::value& node) {
    const std::string name = text_at(&node, "refname");
    if (member(&node, "lineno") == nullptr) result_.inputs.insert(name);
    if (!result_.assigned_only.insert(name).second) changed_otherwise_.insert(name);
    std::string type = text_at(member(member(&node, "datatype"), "PLpgSQL_type"), "typname");
    if (member(&node, "lineno") != nullptr && !type.empty() && type != "UNKNOWN")
      result_.types.push_back(std::move(type));
  }

  const json::array& datums_;
  PlpgsqlFunction result_;
  std::set<std::string> changed_otherwise_;
  bool calls_ = false;
};

} // namespace

std::optional<PlpgsqlFunction> parse_plpgsql(const PlpgsqlSource& source) {
  if (source.body.find('\0') != std::string_view::npos) return std::nullopt;
  const std::optional<json::value> tree = parse_tree(create_function(source));
  if (!tree || !tree->is_array() || tree->get_array().size() != 1) return std::nullopt;
  const json::value* function = member(tree->get_array().data(), "PLpgSQL_function");
  const json::value* datums = member(function, "datums");
  if (datums == nullptr || !datums->is_array() || member(function, "action") == nullptr)
    return std::nullopt;
  return TreeReader(*function, datums->get_array()).take();
}

} // namespace weir::parser
