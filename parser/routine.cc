#include "parser/routine.h"

#include <map>

#include "parser/big_stack.h"
#include "parser/classify.h"
#include "parser/dynamic_sql.h"
#include "parser/guess.h"
#include "parser/lexical.h"
#include "parser/nesting.h"
#include "parser/plpgsql.h"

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

Statement unknown_code() {
  Statement code;
  code.code = CodeEffects::unknown_sql();
  return code;
}

void add_settings(const Statement& statement, CodeEffects& code) {
  for (const SetChange& change : statement.sets) {
    code.add(NeedsPrimary, ChangesTransaction);
    if (change.scope == SetScope::Session) code.add_parameter(change.parameter);
  }
}

void add_ddl(const Statement& statement, CodeEffects& code) {
  code.add(NeedsPrimary, ChangesSession, MayUnpin, CallsNextval);
  if (!statement.creates_temp || statement.temp_use != TempUse::Names)
    code.add(RunsDdl, WritesAnywhere);
}

// What a session tracks for a client's own statement, and cannot see in code.
void add_kind(const Statement& statement, CodeEffects& code) {
  using enum StatementKind;
  switch (statement.kind) {
  case Empty:
  case Unknown:
  case Select: break;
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

class PlpgsqlAnalysis {
public:
  explicit PlpgsqlAnalysis(const PlpgsqlFunction& function) : function_(function) {}

  Statement run() {
    for (const std::string& type : function_.types) add_type(type);
    for (const PlpgsqlStep& step : function_.steps) add_step(step);
    // A loop can run an EXECUTE after an assignment that follows it.
    for (const PlpgsqlStep& step : function_.steps) {
      if (step.kind == PlpgsqlStep::Kind::Execute)
        merge_code(analyze_dynamic_sql(evaluate_text(step.text, texts_)), summary_);
    }
    return std::move(summary_);
  }

private:
  void add_expression(std::string_view text) {
    merge_code(summarize(classify("SELECT " + std::string(text))), summary_);
  }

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
    case Sql: return merge_code(summarize(classify(step.text)), summary_);
    case Expression:
    case Execute: return add_expression(step.text);
    case Cursor: return summary_.code.add(NeedsPrimary, ChangesTransaction, MayUnpin);
    case EndTransaction: return summary_.code.add(NeedsPrimary);
    case Default: return assign(step.variable, step.text);
    case Assignment: break;
    }
    const auto [target, value] = split_assignment(step.text);
    if (target.find('[') != target.npos) add_expression(target);
    assign(step.variable, value);
  }

  void assign(const std::string& variable, std::string_view value) {
    add_expression(value);
    if (!function_.executes || !function_.assigned_only.contains(variable)) return;
    const SqlTexts added = evaluate_text(value, texts_);
    const auto [known, first] = texts_.try_emplace(variable, added);
    if (!first) known->second.add_alternatives(added);
  }

  const PlpgsqlFunction& function_;
  Statement summary_;
  TextVariables texts_;
};

} // namespace

Statement analyze_sql(std::string_view text) {
  const Nesting nesting;
  if (Nesting::too_deep()) return unknown_code();
  return text.size() > kMaxText ? guess_code(text) : summarize(classify(text));
}

Statement analyze_plpgsql(const PlpgsqlSource& source) {
  const Nesting nesting;
  if (Nesting::too_deep()) return unknown_code();
  std::optional<Statement> summary;
  const auto analyze = [&] {
    if (const auto function = parse_plpgsql(source)) summary = PlpgsqlAnalysis(*function).run();
  };
  if (source.body.size() <= kSmallText) {
    analyze();
  } else if (source.body.size() <= kMaxText && !nests_too_deep(source.body)) {
    run_on_big_stack(analyze);
  }
  return summary ? std::move(*summary) : guess_code(source.body);
}

} // namespace weir::parser
