#include "parser/guess.h"

#include <pg_query.h>
#include <pg_query.pb-c.h>

#include <boost/algorithm/string/replace.hpp>
#include <utility>

#include "common/base/ascii.h"
#include "parser/lexical.h"
#include "parser/names.h"
#include "parser/settings/setting_names.h"

namespace weir::parser {
namespace {

constexpr std::size_t kMaxGuessedNames = 300;

// `words` has a space before and after each word.
bool is_in(std::string_view words, const std::string& word) {
  return words.find(' ' + word + ' ') != words.npos;
}

// It cannot be the name of a user's function or table, unless it is quoted.
bool is_reserved(const std::string& word) {
  const PgQueryScanResult result = pg_query_scan(word.c_str());
  PgQuery__ScanResult* scan =
      result.error != nullptr
          ? nullptr
          : pg_query__scan_result__unpack(nullptr, result.pbuf.len,
                                          reinterpret_cast<const std::uint8_t*>(result.pbuf.data));
  const bool reserved = scan != nullptr && scan->n_tokens == 1 &&
                        scan->tokens[0]->keyword_kind == PG_QUERY__KEYWORD_KIND__RESERVED_KEYWORD;
  if (scan != nullptr) pg_query__scan_result__free_unpacked(scan, nullptr);
  pg_query_free_scan_result(result);
  return reserved || is_in(" values exists coalesce over filter set columns ", word);
}

struct Word {
  TokenKind kind = TokenKind::End;
  std::string text; // names are folded and unquoted
  bool is_name() const { return kind == TokenKind::Word || kind == TokenKind::Name; }
  bool is(std::string_view wanted) const { return kind != TokenKind::Name && text == wanted; }
  bool is_any(std::string_view words) const {
    return kind == TokenKind::Word && is_in(words, text);
  }
};

// The value of a quoted or dollar-quoted string. Nothing if it has escapes or computed parts.
std::optional<std::string> constant_in(const Word& word) {
  const std::string& text = word.text;
  if (word.kind != TokenKind::String || text.find(kPlaceholderPrefix) != text.npos)
    return std::nullopt;
  if (text.starts_with('$')) {
    const std::size_t tag = text.find('$', 1) + 1;
    return text.substr(tag, text.size() - 2 * tag);
  }
  if (!text.starts_with('\'') || text.find('\\') != text.npos) return std::nullopt;
  return boost::replace_all_copy(text.substr(1, text.size() - 2), "''", "'");
}

class Guesser {
public:
  // Code in a string of an Inner text counts as unknown, which bounds the recursion.
  enum class Level { Outer, Inner };

  explicit Guesser(std::string_view text, Level level = Level::Outer) : level_(level) {
    Lexer lexer(text);
    for (Token token = lexer.next_code(); token.kind != TokenKind::End; token = lexer.next_code())
      add_token(token);
  }

  Statement run() {
    out_.guessed = true;
    for (std::size_t i = 0; i < words_.size(); ++i) {
      if (at(i).is(";")) lists_tables_ = updates_ = false;
      follow_parentheses(at(i));
      if (at(i).kind == TokenKind::Word) on_keyword(i);
      if (at(i).is_name()) on_name(i);
      if (at(i).kind == TokenKind::Symbol) on_symbol(i);
    }
    if (out_.code.has(Effect::WritesAnywhere)) out_.written_relations = out_.relations;
    const auto end = std::ranges::find_if(words_, [](const Word& word) { return word.is(";"); });
    out_.opaque_effects = !is_query() || words_.back().kind == TokenKind::Broken ||
                          words_.end() - end > 1 || !out_.code.is_quiet();
    out_.mentions_temp = out_.opaque_effects;
    return std::move(out_);
  }

private:
  const Word& at(std::size_t index) const {
    static const Word kNone;
    return index < words_.size() ? words_[index] : kNone; // also for index -1
  }

  void add_token(const Token& token) {
    std::string text(token.text);
    if (token.kind == TokenKind::Word) text = lower(text);
    if (token.kind == TokenKind::Name && !text.starts_with('"')) // U&"..."
      out_.code.add(CodeEffects::unknown_sql());
    if (token.kind == TokenKind::Name)
      text = boost::replace_all_copy(text.substr(1, text.size() - 2), "\"\"", "\"");
    if (token.kind == TokenKind::String) out_.now_like |= has_date_word(text);
    if (contains_temp(text)) out_.code.add(Effect::NeedsPrimary, Effect::ChangesSession);
    if (token.kind == TokenKind::Word && (text == "temp" || text == "temporary"))
      out_.code.add(Effect::CreatesTemp);
    words_.push_back({token.kind, std::move(text)});
  }

  // `index` moves to the last part.
  Name dotted_name(std::size_t& index) const {
    Name name{{}, at(index).text};
    for (; at(index + 1).is(".") && at(index + 2).is_name(); index += 2)
      name.schema = std::exchange(name.name, at(index + 2).text);
    return name;
  }

  // A list of tables goes on after a subquery.
  void follow_parentheses(const Word& word) {
    if (word.is("(")) outer_lists_.push_back(lists_tables_);
    if (!word.is(")") || outer_lists_.empty()) return;
    lists_tables_ = lists_tables_ || outer_lists_.back();
    outer_lists_.pop_back();
  }

  // A body in PL/pgSQL never begins like that.
  bool is_query() const {
    return at(0).is("(") ||
           at(0).is_any(" select with values table insert update delete merge wait ");
  }

  // In SQL, THEN and ELSE belong to a CASE or a MERGE.
  bool starts_statement(std::size_t i) const {
    if (i == 0 || at(i - 1).is(";")) return true;
    return at(i - 1).is_any(" begin then else loop ") && !is_query();
  }

  // FOR UPDATE or FOR NO KEY UPDATE. In PL/pgSQL, OPEN cursor FOR UPDATE ... writes.
  bool is_locking_update(std::size_t i) const {
    return at(i).is("update") && is_query() &&
           (at(i - 1).is("for") || (at(i - 2).is("no") && at(i - 1).is("key")));
  }

  void on_keyword(std::size_t i) {
    using enum Effect;
    const Word& word = at(i);
    CodeEffects& code = out_.code;
    lists_tables_ = word.is_any(" from using truncate ") ||
                    (lists_tables_ && !word.is_any(" order group returning "));
    if (is_locking_update(i)) return code.add(NeedsPrimary);
    if (word.is_any(" insert update delete merge copy call "))
      code.add(NeedsPrimary, WritesAnywhere);
    if (word.is_any(" share notify lock commit rollback ")) code.add(NeedsPrimary);
    if (word.is_any(" now current_date current_time current_timestamp localtime localtimestamp "))
      out_.now_like = true;
    if (word.is("update")) updates_ = true;
    if (word.is("set") && !std::exchange(updates_, false)) on_set(i + 1);
    if (word.is("set_config")) on_set_config(i);
    const bool defines = word.is("execute") && at(i + 1).is_any(" function procedure on ");
    if (word.is("execute") && !defines) on_execute(i + 1);
    if (word.is("do") && starts_statement(i)) on_do(i + 1);
    if (runs_query_text(word.text)) code.add(CodeEffects::unknown_sql());
    // In PL/pgSQL, the statements begin after a BEGIN or DECLARE, and INTO names a variable.
    if (word.is("into") && at(0).is_any(" select with ") && !at(i - 1).is_any(" insert merge "))
      code.add(NeedsPrimary, WritesAnywhere, RunsDdl, ChangesSession);
    if (starts_statement(i)) on_command(word);
  }

  void on_execute(std::size_t i) {
    add_code_in(at(i), at(i + 1).is(";") || at(i + 1).is_any(" into using loop "));
  }

  // Without a LANGUAGE clause it is PL/pgSQL.
  void on_do(std::size_t i) {
    add_code_in(at(i), at(i + 1).is(";") || at(i + 1).kind == TokenKind::End);
    out_.code.add(Effect::NeedsPrimary);
  }

  // `is_whole`: nothing is appended to the string.
  void add_code_in(const Word& string, bool is_whole) {
    const std::optional<std::string> code = constant_in(string);
    if (!is_whole || !code || level_ == Level::Inner)
      return out_.code.add(CodeEffects::unknown_sql());
    merge_code(Guesser(*code, Level::Inner).run(), out_);
  }

  void on_command(const Word& word) {
    using enum Effect;
    if (word.is_any(" create alter drop grant revoke comment truncate refresh import security "
                    "reassign reindex cluster analyze vacuum "))
      out_.code.add(NeedsPrimary, WritesAnywhere, RunsDdl, ChangesSession, MayUnpin, CallsNextval);
    if (word.is_any(" prepare deallocate listen unlisten discard reset "))
      out_.code.add(NeedsPrimary, ChangesSession, MayUnpin);
    if (word.is_any(" open fetch move close "))
      out_.code.add(NeedsPrimary, ChangesTransaction, MayUnpin);
    if (word.is("declare") && std::ranges::any_of(words_, [](auto& one) { return one.is("hold"); }))
      out_.code.add(NeedsPrimary, ChangesSession);
    if (word.is("load"))
      out_.code.add(NeedsPrimary, ChangesSession, OutlivesReset, SetsHiddenState);
  }

  void on_set(std::size_t i) {
    const bool is_statement = starts_statement(i - 1);
    const bool local = at(i).is("local");
    if (local || at(i).is("session")) ++i;
    std::string name = at(i).text;
    for (; at(i + 1).is("."); i += 2) name += '.' + at(i + 2).text;
    const bool is_scope =
        name.starts_with(kPlaceholderPrefix) && at(i + 1).is_name() && !at(i + 1).is("to");
    if (is_scope) name = kPlaceholderPrefix;
    // A computed part may continue the name.
    if (name.find('.') != name.npos && at(i + 1).text.starts_with(kPlaceholderPrefix))
      name += at(i + 1).text;
    out_.code.add(Effect::NeedsPrimary, Effect::ChangesTransaction);
    if (!is_statement && name.find(kPlaceholderPrefix) != name.npos) return; // as in ALTER TABLE
    out_.code.add(Effect::SetsParameter);
    if (!local || name == "seed") out_.code.add_parameter(lower(name));
  }

  // The call that begins at this parenthesis ends with ", true)".
  bool ends_with_true(std::size_t i) const {
    constexpr std::size_t kMaxCall = 200;
    int depth = 0;
    for (const std::size_t end = i + kMaxCall; i < end; ++i) {
      depth += static_cast<int>(at(i).is("(")) - static_cast<int>(at(i).is(")"));
      if (depth == 0) return at(i - 1).is("true") && at(i - 2).is(",");
    }
    return false;
  }

  void on_set_config(std::size_t i) {
    const std::string& name = at(i + 2).text;
    out_.code.add(Effect::NeedsPrimary, Effect::ChangesTransaction, Effect::SetsParameter);
    if (ends_with_true(i + 1) && name != "'seed'") return;
    if (at(i + 1).is("(") && name.starts_with('\'') && at(i + 3).is(",") &&
        name.find(kPlaceholderPrefix) == name.npos)
      return out_.code.add_parameter(lower(name.substr(1, name.size() - 2)));
    out_.code.add_computed_name(Effect::SetsUnknownName);
  }

  void on_name(std::size_t first) {
    const Word& before = at(first - 1);
    if (before.is(".") && at(first - 2).is(")")) add(out_.possible_calls, Name{{}, at(first).text});
    if (before.is(".")) return add(out_.fields, field_hash(at(first).text));
    std::size_t last = first;
    const Name name = dotted_name(last);
    const bool table = before.is_any(" from join into update using table only truncate copy ") ||
                       (lists_tables_ && (before.is(",") || before.is("(")));
    const bool call = at(last + 1).is("(");
    const bool type =
        (before.is(":") && at(first - 2).is(":")) || (before.is("as") && at(last + 1).is(")"));
    if ((!table && !call && !type) ||
        (last == first && at(first).kind == TokenKind::Word && is_reserved(name.name)))
      return;
    if (table) add(out_.relations, name);
    if (call) add(out_.functions, name);
    if (type) add(out_.types, name);
  }

  // The lexer gives each character of an operator separately. One character alone is assumed to be
  // a built-in operator.
  void on_symbol(std::size_t first) {
    const auto is_operator = [this](std::size_t i) {
      return at(i).kind == TokenKind::Symbol && is_operator_part(at(i).text.front());
    };
    std::string name;
    for (std::size_t i = first; is_operator(i) && !is_operator(first - 1); ++i) name += at(i).text;
    if (name.size() > 1) add(out_.operators, Name{{}, name});
  }

  template <typename T> void add(std::vector<T>& list, const T& value) {
    if (std::ranges::find(list, value) != list.end()) return;
    if (list.size() < kMaxGuessedNames) return list.push_back(value);
    out_.code.add(CodeEffects::unknown_sql());
  }

  Level level_;
  std::vector<Word> words_;
  Statement out_;
  bool lists_tables_ = false;
  std::vector<bool> outer_lists_;
  bool updates_ = false; // the next SET belongs to an UPDATE
};

} // namespace

Statement guess_code(std::string_view text) {
  Statement code = Guesser(text).run();
  if (code.code.has(Effect::UnknownParameters)) code.code.add(settings_in_sql_strings(text));
  return code;
}

Statement guess_unsafe_text(std::string_view text) {
  if (is_ascii(text) && text.find('\\') == text.npos) return guess_code(text);
  std::string bare(text);
  std::ranges::replace_if(
      bare, [](char c) { return std::string_view("'\"$\\-/").find(c) != std::string_view::npos; },
      ' ');
  Statement statement = guess_code(bare);
  // What looks like a separate statement may be inside a string, and the other way round.
  statement.code.add(Effect::NeedsPrimary, Effect::ChangesSession, Effect::MayUnpin);
  statement.opaque_effects = statement.mentions_temp = true;
  return statement;
}

} // namespace weir::parser
