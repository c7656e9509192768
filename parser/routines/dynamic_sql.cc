#include "parser/routines/dynamic_sql.h"

#include <boost/algorithm/string/replace.hpp>
#include <charconv>
#include <functional>
#include <utility>

#include "common/base/ascii.h"
#include "parser/classify.h"
#include "parser/guess.h"
#include "parser/lexical.h"
#include "parser/nesting.h"
#include "parser/routines/routine.h"

namespace weir::parser {
namespace {

// The placeholders. They are parsed as a name and a string.
constexpr std::string_view kNameMark = "pgweir_any_name";
constexpr std::string_view kValueMark = "'pgweir_any_value'";
constexpr std::string_view kTextMark = " pgweir_any_text"; // a part that could be anything
constexpr std::string_view kPassedValueMark = "'pgweir_any_value_passed'";
constexpr std::string_view kMarks = kPlaceholderPrefix;

bool has_mark(std::string_view text, std::string_view mark = kNameMark) {
  return text.find(mark) != text.npos;
}

SqlTexts any_text() {
  return SqlTexts(std::string(kTextMark) + ' ');
}

SqlTexts or_any_text(SqlTexts texts) {
  return texts.known() ? std::move(texts) : any_text();
}

SqlTexts placeholder(char type) {
  if (type == 's') return any_text();
  return SqlTexts(std::string(type == '%' ? "%" : type == 'I' ? kNameMark : kValueMark));
}

// For %I or %L.
SqlTexts quoted_argument(char type, const SqlTexts& argument) {
  if (argument == SqlTexts::passed())
    return SqlTexts(type == 'I' ? std::string(kNameMark).append(kPassedSuffix)
                                : std::string(kPassedValueMark));
  const bool is_constant = argument.texts().size() == 1 && !has_mark(argument.texts()[0], kMarks);
  if (!is_constant) return placeholder(type);
  const std::string quote = type == 'I' ? "\"" : "'";
  return SqlTexts(quote + boost::replace_all_copy(argument.texts()[0], quote, quote + quote) +
                  quote);
}

SqlTexts formatted_argument(char type, SqlTexts argument) {
  return type == 's' ? or_any_text(std::move(argument)) : quoted_argument(type, argument);
}

// `argument` evaluates an argument of format(), counted from 1.
SqlTexts format_text(std::string_view format,
                     const std::function<SqlTexts(std::size_t)>& argument) {
  SqlTexts text{std::string()};
  std::size_t position = 0;
  for (std::size_t at = format.find('%'); at != format.npos; at = format.find('%')) {
    text.append(SqlTexts(std::string(format.substr(0, at))));
    const std::size_t type = format.find_first_not_of("0123456789$", at + 1);
    if (type == format.npos || !has_mark("%ILs", format.substr(type, 1))) {
      text.append(any_text());
      return text;
    }
    const std::string_view number = format.substr(at + 1, type - at - 1);
    if (format[type] != '%') ++position;
    if (number.find('$') != number.npos) std::from_chars(number.begin(), number.end(), position);
    const bool padded = !number.empty() && !number.ends_with('$');
    text.append(format[type] != '%' && !padded
                    ? formatted_argument(format[type], argument(position))
                    : placeholder(format[type]));
    format.remove_prefix(type + 1);
  }
  text.append(SqlTexts(std::string(format)));
  return text;
}

SqlTexts evaluate(const PgQuery__Node* node, const TextVariables& variables, int depth);

SqlTexts evaluate_call(const PgQuery__FuncCall& call, const TextVariables& variables, int depth) {
  const std::string_view name = last_name(call.n_funcname, call.funcname);
  if (call.n_args == 0) return {};
  SqlTexts result = evaluate(call.args[0], variables, depth);
  if (name == "quote_ident") return quoted_argument('I', result);
  if (name == "quote_literal" || name == "quote_nullable") return quoted_argument('L', result);
  if (name != "format" && name != "concat") {
    // A function such as replace() usually fills in a template, and keeps the kind of statement.
    result.append(any_text());
    return result;
  }
  if (name == "format") {
    if (result.texts().size() != 1 || call.func_variadic != 0) return {};
    // Each argument is evaluated once, however often the format refers to it.
    std::vector<SqlTexts> arguments(call.n_args);
    for (std::size_t i = 1; i < call.n_args; ++i)
      arguments[i] = evaluate(call.args[i], variables, depth);
    return format_text(result.texts().front(), [&](std::size_t i) {
      return i < arguments.size() ? arguments[i] : SqlTexts();
    });
  }
  for (std::size_t i = 1; i < call.n_args; ++i)
    result.append(or_any_text(evaluate(call.args[i], variables, depth)));
  return result;
}

SqlTexts evaluate_variable(const PgQuery__ColumnRef& column, const TextVariables& variables) {
  const std::string_view name = column.n_fields == 1 ? string_of(column.fields[0]) : "";
  if (name == "tg_table_name" || name == "tg_table_schema" || name == "tg_relname")
    return SqlTexts(std::string(kNameMark));
  const auto known = variables.find(name);
  return known != variables.end() ? known->second : SqlTexts();
}

SqlTexts evaluate(const PgQuery__Node* node, const TextVariables& variables, int depth) {
  if (node == nullptr || ++depth > kMaxDepth) return {};
  if (const auto* constant = as<PgQuery__AConst>(node))
    return constant->val_case == PG_QUERY__A__CONST__VAL_SVAL
               ? SqlTexts(std::string(text_of(constant->sval->sval)))
               : SqlTexts();
  switch (node->node_case) {
  case PG_QUERY__NODE__NODE_FUNC_CALL: return evaluate_call(*node->func_call, variables, depth);
  case PG_QUERY__NODE__NODE_COLUMN_REF: return evaluate_variable(*node->column_ref, variables);
  case PG_QUERY__NODE__NODE_TYPE_CAST: {
    const PgQuery__TypeName& type = *node->type_cast->type_name;
    const std::string_view name = last_name(type.n_names, type.names);
    if (name == "regclass") return SqlTexts(std::string(kNameMark));
    return name == "text" ? evaluate(node->type_cast->arg, variables, depth) : SqlTexts();
  }
  case PG_QUERY__NODE__NODE_A_EXPR: {
    if (last_name(node->a_expr->n_name, node->a_expr->name) != "||") return {};
    SqlTexts result = evaluate(node->a_expr->lexpr, variables, depth);
    result.append(or_any_text(evaluate(node->a_expr->rexpr, variables, depth)));
    return result;
  }
  default: return {};
  }
}

// A quoted value or name inside a string or comment could end that, and the rest would be SQL.
bool marks_are_tokens(std::string_view text) {
  Lexer lexer(text);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    const bool is_value = token.text == kValueMark || token.text == kPassedValueMark;
    if (token.kind != TokenKind::Word && !is_value && has_mark(token.text, kMarks)) return false;
  }
  return true;
}

bool is_marked(const Name& name) {
  return has_mark(name.schema) || has_mark(name.name);
}

// A quoted part is a parameter's name or the body of a DO block.
bool hides_code(const std::string& text) {
  const auto sets_marked = [](const SetChange& change) {
    return has_mark(change.parameter, kMarks);
  };
  return std::ranges::any_of(classify(text).statements, [&](const Statement& statement) {
    const bool local = std::ranges::all_of(statement.sets, [](const SetChange& change) {
      return change.scope == SetScope::Local && change.parameter.find('.') != std::string::npos;
    });
    return statement.kind == StatementKind::Unknown || statement.kind == StatementKind::Do ||
           (!local && std::ranges::any_of(statement.sets, sets_marked)) ||
           std::ranges::any_of(statement.functions, [&](const Name& function) {
             return function.name == "set_config" && statement.sets.empty();
           });
  });
}

// The effects of a statement that cannot be analyzed, by its first word. DDL and EXPLAIN do not
// change settings, unless the unknown part adds a statement. A reset covers that case.
CodeEffects effects_by_kind(const std::string& text) {
  const Token token = Lexer(text).next_code();
  const std::string word = token.kind == TokenKind::Word ? lower(token.text) : std::string();
  static constexpr std::string_view kDdl[] = {"alter", "analyze", "cluster", "comment", "create",
                                              "drop",  "grant",   "refresh", "reindex", "revoke"};
  const bool ddl = std::ranges::find(kDdl, word) != std::end(kDdl);
  const bool only_plans = word == "explain" && !has_mark(lower(text), "analy");
  if (!ddl && !only_plans) return CodeEffects::unknown_sql();
  CodeEffects code = CodeEffects::incidental();
  if (ddl) code.add(CodeEffects::probed());
  code.add(guess_code(text).code); // what the known parts show
  return code;
}

// Its known parts show what it sets and calls.
Statement analyze_partial_text(const std::string& text) {
  Statement code;
  code.code = effects_by_kind(text);
  if (!code.code.has(Effect::UnknownParameters)) return code;
  Statement known = guess_code(text);
  code.code.add(known.code);
  code.functions = std::move(known.functions);
  std::erase_if(code.functions, [](const Name& name) { return has_mark(name.name, kMarks); });
  code.guessed = !code.functions.empty();
  return code;
}

Statement analyze_text(const std::string& text) {
  if (has_mark(text, kTextMark)) return analyze_partial_text(text);
  Statement code = analyze_sql(text);
  if (has_mark(text, "$")) code.code.lose_passed_name(); // USING supplies the parameters
  if (!has_mark(text, kMarks)) return code;
  const auto take_marked = [](std::vector<Name>& names) {
    return std::erase_if(names, is_marked) > 0;
  };
  bool unknown =
      !marks_are_tokens(text) || code.code.has(Effect::UnknownParameters) || hides_code(text);
  for (auto* names : {&code.functions, &code.types, &code.operators})
    unknown |= take_marked(*names);
  take_marked(code.possible_calls); // triggers read a column as ($1).%I
  if (unknown) code.code.add(effects_by_kind(text));
  if (take_marked(code.relations)) code.code.add(Effect::NeedsPrimary, Effect::AnyRelation);
  if (take_marked(code.written_relations))
    code.code.add(Effect::NeedsPrimary, Effect::AnyRelation, Effect::WritesAnywhere);
  return code;
}

} // namespace

SqlTexts SqlTexts::passed() {
  return SqlTexts(std::string(kTextMark).append(kPassedSuffix) + ' ');
}

bool SqlTexts::has_known_kind() const {
  return known() &&
         std::ranges::none_of(texts_, [](auto& text) { return text.starts_with(kTextMark); });
}

void SqlTexts::limit() {
  constexpr std::size_t kMaxTexts = 16;
  std::ranges::sort(texts_);
  texts_.erase(std::unique(texts_.begin(), texts_.end()), texts_.end());
  if (texts_.size() > kMaxTexts ||
      std::ranges::any_of(texts_, [](auto& text) { return text.size() > kMaxText / kMaxTexts; }))
    texts_.clear();
}

void SqlTexts::append(const SqlTexts& tail) {
  for (const std::string& first : std::exchange(texts_, {})) {
    for (const std::string& second : tail.texts_) texts_.push_back(first + second);
  }
  limit();
}

void SqlTexts::add_alternatives(const SqlTexts& others) {
  if (!known() || !others.known()) return texts_.clear();
  texts_.insert(texts_.end(), others.texts_.begin(), others.texts_.end());
  limit();
}

SqlTexts evaluate_text(const PgQuery__Node* expression, const TextVariables& variables) {
  return evaluate(expression, variables, 0);
}

SqlTexts evaluate_text(std::string_view expression, const TextVariables& variables) {
  if (nests_too_deep(expression)) return {};
  const PgTree tree("SELECT " + std::string(expression));
  if (tree.get() == nullptr || tree.get()->n_stmts != 1) return {};
  const auto* select = as<PgQuery__SelectStmt>(tree.get()->stmts[0]->stmt);
  if (select == nullptr || select->n_target_list != 1 || select->n_from_clause > 0) return {};
  return evaluate_text(select->target_list[0]->res_target->val, variables);
}

Statement analyze_dynamic_sql(const SqlTexts& sql) {
  Statement code;
  if (!sql.known()) code.code = CodeEffects::unknown_sql();
  for (const std::string& text : sql.texts()) merge_code(analyze_text(text), code);
  return code;
}

} // namespace weir::parser
