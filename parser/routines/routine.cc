#include "parser/routines/routine.h"

#include <map>

#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "parser/big_stack.h"
#include "parser/classify.h"
#include "parser/guess.h"
#include "parser/lexical.h"
#include "parser/nesting.h"
#include "parser/routines/dynamic_sql.h"
#include "parser/routines/plpgsql.h"
#include "parser/settings/setting_names.h"

namespace weir::parser {
namespace {

using enum Effect;

// Code can contain DO blocks and dynamic SQL, to any depth.
class Nesting {
public:
  Nesting() { ++depth(); }
  ~Nesting() { --depth(); }
  Nesting(const Nesting&) = delete;
  Nesting& operator=(const Nesting&) = delete;
  static bool too_deep() { return depth() > 3; }

private:
  // Shared with the thread of a big stack, which runs while this one waits.
  static int& depth() {
    static int value = 0;
    return value;
  }
};

void add_settings(const Statement& statement, CodeEffects& code) {
  for (const SetChange& change : statement.sets) {
    code.add_local_setting(change.parameter);
    if (change.scope == SetScope::Session) code.add_parameter(change.parameter);
  }
}

void add_ddl(const Statement& statement, CodeEffects& code) {
  code.add(NeedsPrimary, ChangesSession, MayUnpin, CallsNextval);
  if (!statement.makes_only_temp()) code.add(RunsDdl, WritesAnywhere);
}

// What a session tracks for a client's own statement, and cannot see in code.
void add_kind(const Statement& statement, CodeEffects& code) {
  using enum StatementKind;
  switch (statement.kind) {
  case Empty:
  case Unknown:
  case Select: break;
  case Set:
    if (statement.sets.empty() || statement.opaque_effects) code.add(NeedsPrimary);
    return;
  case Ddl: return add_ddl(statement, code);
  case OtherWrite:
  case Vacuum: return code.add(NeedsPrimary, WritesAnywhere);
  case Execute: return code.add(CodeEffects::unknown_sql());
  case Prepare:
  case Deallocate:
  case DeclareCursor:
  case CloseCursor:
  case Listen:
  case Unlisten:
  case Discard: return code.add(NeedsPrimary, ChangesSession, MayUnpin);
  default: return code.add(NeedsPrimary);
  }
  if (statement.select_into) add_ddl(statement, code);
  if (statement.row_locks || statement.modifying_cte) code.add(NeedsPrimary);
}

Statement summarize(const StatementFacts& facts) {
  Statement summary;
  for (const Statement& statement : facts.statements) {
    merge_code(statement, summary);
    add_kind(statement, summary.code);
    add_settings(statement, summary.code);
    if (statement.creates_temp) summary.code.add(CreatesTemp);
    if (statement.mentions_temp) summary.code.add(NeedsPrimary, ChangesSession);
    if (statement.kind == StatementKind::Unknown && !statement.guessed)
      summary.code.add(CodeEffects::unknown_sql());
  }
  return summary;
}

// "x[i] := y" becomes {"x[i]", "y"}.
std::pair<std::string_view, std::string_view> split_assignment(std::string_view text) {
  Lexer lexer(text);
  int depth = 0;
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    if (token.kind != TokenKind::Symbol) continue;
    depth += token.text == "[" ? 1 : token.text == "]" ? -1 : 0;
    if (depth != 0 || token.text != "=") continue;
    const auto at = static_cast<std::size_t>(token.text.data() - text.data());
    const std::string_view target = text.substr(0, at);
    return {target.substr(0, at - (target.ends_with(':') ? 1 : 0)), text.substr(at + 1)};
  }
  return {{}, text};
}

// Replaces the variable in set_config(variable, ...) by its value, if it can have only one.
std::string with_setting_names(std::string_view text, const TextVariables& variables) {
  std::string out;
  std::string_view previous;
  bool is_name = false;
  Lexer lexer(text);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    const auto value = is_name ? variables.find(lower(token.text)) : variables.end();
    const bool is_known = value != variables.end() && value->second.texts().size() == 1;
    out += is_known ? sql_literal(value->second.texts().front()) : std::string(token.text);
    if (token.kind == TokenKind::Blank) continue;
    is_name = token.text == "(" && is_same_word(previous, "set_config");
    previous = token.text;
  }
  return out;
}

// Only the first argument is followed to the function's callers, and only if it is unchanged.
void add_numbered_arguments(std::span<const std::string> arguments, TextVariables& variables) {
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const auto named = variables.find(arguments[i]);
    if (i > 0 || (named != variables.end() && named->second != SqlTexts::passed()))
      variables['$' + std::to_string(i + 1)] = SqlTexts(std::string(kPlaceholderPrefix));
  }
}

class PlpgsqlAnalysis {
public:
  PlpgsqlAnalysis(const PlpgsqlFunction& function, const PlpgsqlSource& source)
      : function_(function), source_(source) {}

  Statement run() {
    // First, because a loop can use a variable after an assignment that follows the use.
    const std::string body = lower(source_.body);
    if (body.find("execute") != body.npos || body.find("set_config") != body.npos)
      evaluate_variables(body.find("loop") != body.npos);
    for (const std::string& type : function_.types) add_type(type);
    for (const PlpgsqlStep& step : function_.steps) add_step(step);
    bool runs_anything = false;
    for (const PlpgsqlStep& step : function_.steps) {
      if (step.kind != PlpgsqlStep::Kind::Execute) continue;
      const SqlTexts sql = evaluate_text(step.text, texts_);
      runs_anything |= !sql.has_known_kind();
      merge_code(analyze_dynamic_sql(sql), summary_);
    }
    if (runs_anything) summary_.code.add(settings_in_sql_strings(source_.body));
    return std::move(summary_);
  }

private:
  // In a loop, a variable can get the value that another has at the end of the body.
  void evaluate_variables(bool has_loop) {
    constexpr int kMaxPasses = 5;
    for (int pass = 1;; ++pass) {
      const TextVariables earlier = texts_;
      follow_assignments();
      if (!has_loop || texts_ == earlier) break;
      if (pass < kMaxPasses) continue;
      texts_.clear();
      break;
    }
    add_numbered_arguments(source_.arguments, texts_);
  }

  void follow_assignments() {
    TextVariables own; // the values of this pass, so that "x := x || y" counts once
    for (const std::string& name : function_.inputs) {
      const bool is_passed = function_.assigned_only.contains(name) && !source_.arguments.empty() &&
                             source_.arguments.front() == name;
      texts_.try_emplace(name, own[name] = is_passed ? SqlTexts::passed() : SqlTexts());
    }
    for (const PlpgsqlStep& step : function_.steps) {
      if (step.kind == PlpgsqlStep::Kind::Default) assign(step.variable, step.text, own);
      if (step.kind == PlpgsqlStep::Kind::Assignment)
        assign(step.variable, split_assignment(step.text).second, own);
    }
  }

  void add_sql(std::string_view text) {
    merge_code(summarize(classify(with_setting_names(text, texts_))), summary_);
  }
  void add_expression(std::string_view text) { add_sql("SELECT " + std::string(text)); }

  // A domain's checks run on assignment. The row type of t stands in for t.c%TYPE.
  void add_type(std::string_view type) {
    const std::size_t percent = type.find('%');
    if (percent != type.npos && type.find_first_of("rR", percent) == type.npos) {
      if (type.rfind('.', percent) == type.npos) return; // the type of another variable
      type = type.substr(0, type.rfind('.', percent));
    }
    add_expression("NULL::" + std::string(type.substr(0, percent)));
  }

  void add_step(const PlpgsqlStep& step) {
    using enum PlpgsqlStep::Kind;
    switch (step.kind) {
    case Sql: return add_sql(step.text);
    case Default:
    case Expression:
    case Execute: return add_expression(step.text);
    case Cursor: return summary_.code.add(NeedsPrimary, ChangesTransaction, MayUnpin);
    case EndTransaction: return summary_.code.add(NeedsPrimary);
    case Assignment: break;
    }
    const auto [target, value] = split_assignment(step.text);
    if (target.find('[') != target.npos) add_expression(target);
    add_expression(value);
  }

  void assign(const std::string& variable, std::string_view value, TextVariables& own) {
    if (!function_.assigned_only.contains(variable)) return;
    const auto [current, first] = own.try_emplace(variable);
    const auto [all, is_new] = texts_.try_emplace(variable);
    std::swap(all->second, current->second);
    const SqlTexts added = evaluate_text(value, texts_);
    std::swap(all->second, current->second);
    if (first) current->second = added;
    if (is_new) all->second = added;
    current->second.add_alternatives(added);
    all->second.add_alternatives(added);
  }

  const PlpgsqlFunction& function_;
  const PlpgsqlSource& source_;
  Statement summary_;
  TextVariables texts_;
};

} // namespace

Statement unknown_code() {
  Statement code;
  code.code = CodeEffects::unknown_sql();
  return code;
}

Statement analyze_sql(std::string_view text, std::span<const std::string> arguments) {
  const Nesting nesting;
  if (Nesting::too_deep()) return unknown_code();
  if (text.size() > kMaxText) return guess_code(text);
  TextVariables variables;
  // A column hides an argument of the same name.
  if (!arguments.empty() && lower(text).find("from") == std::string::npos)
    variables[arguments.front()] = SqlTexts::passed();
  add_numbered_arguments(arguments, variables);
  return summarize(classify(with_setting_names(text, variables)));
}

Statement analyze_plpgsql(const PlpgsqlSource& source) {
  const Nesting nesting;
  if (Nesting::too_deep()) return unknown_code();
  std::optional<Statement> summary;
  const auto analyze = [&] {
    if (const auto function = parse_plpgsql(source))
      summary = PlpgsqlAnalysis(*function, source).run();
  };
  if (source.body.size() <= kSmallText) {
    analyze();
  } else if (source.body.size() <= kMaxText && !nests_too_deep(source.body)) {
    run_on_big_stack(analyze);
  }
  return summary ? std::move(*summary) : guess_code(source.body);
}

bool catches_refused_write(std::string_view body) {
  std::string previous;
  Lexer lexer(body);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    if (token.kind == TokenKind::Blank) continue;
    std::string word = lower(token.text);
    const bool is_named = (previous == "when" || previous == "or") &&
                          (word == "others" || word == "read_only_sql_transaction" ||
                           word == "invalid_transaction_state");
    if (is_named || (previous == "sqlstate" && (word == "'25006'" || word == "'25000'")))
      return true;
    previous = std::move(word);
  }
  return false;
}

} // namespace weir::parser
