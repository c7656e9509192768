#include "child/routing/executed_text.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string>

#include "common/base/ascii.h"
#include "parser/names.h"

namespace weir::child {
namespace {

constexpr auto npos = std::string_view::npos;

bool is_digit(char c) {
  return std::isdigit(static_cast<unsigned char>(c)) != 0;
}
bool is_word_letter(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' ||
         static_cast<unsigned char>(c) >= 0x80;
}

// They run nothing that is behind the names in them, so any name will do.
constexpr std::array<std::string_view, 15> kRunNothing = {
    "analyze", "close",  "comment", "deallocate", "discard", "drop",     "grant",  "listen",
    "lock",    "notify", "release", "reset",      "revoke",  "unlisten", "vacuum",
};

// What they run beside their own text is behind the relations that they name.
constexpr std::array<std::string_view, 10> kRunRelations = {
    "copy",   "delete",   "insert", "merge",  "refresh",
    "select", "truncate", "update", "values", "with"};
// Likewise CREATE and ALTER, if this is the next word.
constexpr std::array<std::string_view, 6> kMadeOfRelations = {"index",     "table",  "temp",
                                                              "temporary", "unique", "unlogged"};
// There a name behind any other word could be that of a type.
constexpr std::array<std::string_view, 17> kBeforeNames = {
    "add", "column", "concurrently", "constraint", "exists",     "from",   "index", "join", "like",
    "of",  "on",     "only",         "partition",  "references", "rename", "table", "to"};

constexpr char kName = '\x01'; // stands for one that is not known, with a space behind it

template <std::size_t kSize>
bool contains(const std::array<std::string_view, kSize>& words, std::string_view word) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

class Cursor {
public:
  Cursor(std::string_view text, std::size_t at) : text_(text), at_(std::min(at, text.size())) {}

  std::size_t at() const { return at_; }
  bool ended() const { return at_ >= text_.size(); }
  char next() const { return ended() ? '\0' : text_[at_]; }
  bool follows(std::string_view what) const { return text_.substr(at_).starts_with(what); }
  void skip(std::size_t count = 1) { at_ = std::min(text_.size(), at_ + count); }
  void skip_spaces() {
    while (is_space(next())) skip();
  }
  std::string word() {
    const std::size_t from = at_;
    while (is_word_letter(next())) skip();
    return lower(text_.substr(from, at_ - from));
  }

private:
  std::string_view text_;
  std::size_t at_;
};

std::string word_before(std::string_view code, std::size_t at) {
  while (at > 0 && is_space(code[at - 1])) --at;
  std::size_t from = at;
  while (from > 0 && is_word_letter(code[from - 1])) --from;
  return lower(code.substr(from, at - from));
}

bool ends_executed(std::string_view word) {
  return word == "into" || word == "using" || word == "loop";
}

// A text that is put together from constants, values (quote_literal(), %L) and names
// (quote_ident(), %I), and from nothing else. Its constants are read with the rest of the code:
// here it is made sure that none of their words is cut in two, and that what is put between them
// stays a value or a name.
class Composed {
public:
  explicit Composed(Cursor at) : at_(at) {}

  // Readable, AnyRelation or MadeUp.
  ExecutedText read() {
    if (!read_pieces()) return ExecutedText::MadeUp;
    if (pieces_ == 1 && !fills_) return is_closed() ? ExecutedText::Readable : ExecutedText::MadeUp;
    if (!is_plain()) return ExecutedText::MadeUp;
    return judge_verb();
  }

  // It goes on from a text that is one itself. OPENS: with a parenthesis.
  bool goes_on(bool& opens) {
    text_ = 'x';
    if (!read_pieces() || !is_plain() || names_) return false;
    const std::size_t first = text_.find_first_not_of(" \t\r\n", 1);
    opens = opens || first == text_.find('(');
    return first != text_.find('.');
  }

private:
  bool read_pieces() {
    do {
      at_.skip_spaces();
      if (!take_piece()) return false;
      ++pieces_;
      at_.skip_spaces();
    } while (take_joint());
    return ends();
  }

  bool take_joint() {
    if (!at_.follows("||")) return false;
    at_.skip(2);
    return true;
  }

  bool ends() {
    if (at_.ended() || at_.next() == ';' || at_.next() == ')' || at_.next() == ',') return true;
    return ends_executed(at_.word());
  }

  bool take_piece() {
    if (at_.next() == '\'') return take_constant(false);
    if (at_.next() == '$') return take_dollars();
    if (!is_word_letter(at_.next())) return false;
    const std::string word = at_.word();
    at_.skip_spaces();
    if (at_.next() != '(') return false;
    if (word == "format") {
      at_.skip();
      at_.skip_spaces();
      return at_.next() == '\'' && take_constant(true) && skip_arguments();
    }
    at_.skip();
    if (word == "quote_literal" || word == "quote_nullable") return fill('L') && skip_arguments();
    return word == "quote_ident" && fill('I') && skip_arguments();
  }

  bool take_constant(bool format) {
    if (at_.follows("''")) return false; // empty, or within another text
    bool first = pieces_ > 0 || !text_.empty();
    for (at_.skip(); !at_.ended(); at_.skip()) {
      char next = at_.next();
      if (next == '\\') return false;
      if (next == '\'') {
        at_.skip();
        if (at_.next() != '\'') return true;
      }
      if (first && !text_.empty() && !(is_closed() && (parts(text_.back()) || parts(next))))
        return false;
      first = false;
      if (format && next == '%') {
        at_.skip();
        while (is_digit(at_.next())) at_.skip();
        if (at_.next() == '$') at_.skip();
        next = at_.next();
        if (next != '%') {
          if (!fill(next)) return false;
          continue;
        }
      }
      text_ += next;
    }
    return false;
  }

  bool take_dollars() {
    std::string tag;
    do {
      tag += at_.next();
      at_.skip();
    } while (is_word_letter(at_.next()));
    if (at_.next() != '$' || (tag.size() > 1 && is_digit(tag[1])) || !text_.empty()) return false;
    at_.skip();
    tag += '$';
    for (; !at_.ended() && !at_.follows(tag); at_.skip()) text_ += at_.next();
    if (at_.ended()) return false;
    at_.skip(tag.size());
    return true;
  }

  static bool parts(char c) { return is_space(c) || c == '(' || c == ')' || c == ',' || c == '='; }

  bool fill(char kind) {
    if ((kind != 'L' && kind != 'I') || !is_closed()) return false;
    fills_ = true;
    names_ = names_ || kind == 'I';
    text_ += kind == 'L' ? '0' : kName;
    text_ += ' ';
    return true;
  }

  bool skip_arguments() {
    bool quoted = false;
    for (int depth = 1; !at_.ended(); at_.skip()) {
      if (at_.next() == '\'') quoted = !quoted;
      if (quoted) continue;
      if (at_.next() == '(') ++depth;
      if (at_.next() == ')' && --depth == 0) {
        at_.skip();
        return true;
      }
    }
    return false;
  }

  // Outside of strings and quoted names.
  bool is_closed() const {
    return std::count(text_.begin(), text_.end(), '\'') % 2 == 0 &&
           std::count(text_.begin(), text_.end(), '"') % 2 == 0;
  }

  bool is_plain() const {
    if (!is_closed() || text_.find(';') != npos || text_.find("--") != npos ||
        text_.find("/*") != npos)
      return false;
    for (std::size_t at = text_.find('$'); at != npos; at = text_.find('$', at + 1)) {
      // no value of USING: it quotes
      if (at + 1 >= text_.size() || !is_digit(text_[at + 1])) return false;
    }
    return lower(text_).find("set_config") == npos;
  }

  ExecutedText judge_verb() const {
    Cursor at(text_, 0);
    at.skip_spaces();
    const std::string verb = at.word();
    if (verb.empty() || !(is_space(at.next()) || at.next() == '(')) return ExecutedText::MadeUp;
    at.skip_spaces();
    if (verb == "set") return sets_plainly(at) ? ExecutedText::Readable : ExecutedText::MadeUp;
    if (!names_ || contains(kRunNothing, verb)) return ExecutedText::Readable;
    const bool defines =
        (verb == "create" || verb == "alter") && contains(kMadeOfRelations, at.word());
    return (defines || contains(kRunRelations, verb)) && names_relations(defines)
               ? ExecutedText::AnyRelation
               : ExecutedText::MadeUp;
  }

  // No name that is not known can be that of a type, or of a function but one that is written as a
  // column (t.f), which relations count as theirs.
  bool names_relations(bool defines) const {
    for (std::size_t at = text_.find(kName); at != npos; at = text_.find(kName, at)) {
      std::size_t from = at; // of the whole name, with what stands before a dot
      while (from > 0 &&
             (is_word_letter(text_[from - 1]) || text_[from - 1] == '.' || text_[from - 1] == '"'))
        --from;
      if (from < at && text_[at - 1] != '.') return false; // a word runs into it
      for (at += 2; at < text_.size() &&
                    (is_word_letter(text_[at]) || text_[at] == '.' || text_[at] == kName);
           ++at) {
        if (text_[at] == kName) ++at;
      }
      const std::size_t next = text_.find_first_not_of(" \t\r\n", at);
      const bool opens = next != npos && text_[next] == '(';
      // a type and its value
      if (next != npos && (text_[next] == '\'' || is_digit(text_[next]))) return false;
      const std::string word = word_before(text_, from);
      const bool inherited = defines && text_.substr(0, from).ends_with('(') &&
                             word_before(text_, from - 1) == "inherits";
      if (opens && word != "into" &&
          !(defines && (word == "table" || word == "exists" || word == "on")))
        return false;
      if (defines ? !inherited && !contains(kBeforeNames, word)
                  : word == "collate" || (word.empty() && text_.substr(0, from).ends_with(':')))
        return false;
    }
    const std::string text = lower(text_);
    return text.find("cast") == npos && text.find("operator") == npos;
  }

  // A name that is set is read with the rest of the code, if it is whole.
  bool sets_plainly(Cursor at) const {
    std::string name = at.word();
    // until the end of the transaction, but for SEED, which is read where it stands
    if (name == "local") {
      at.skip_spaces();
      return is_word_letter(at.next());
    }
    if (name == "session") {
      at.skip_spaces();
      name = at.word();
    }
    if (name == "role" || name == "authorization") return is_space(at.next());
    if (names_ || name.empty()) return false;
    while (at.next() == '.' || is_word_letter(at.next())) at.skip();
    const bool spaces = is_space(at.next());
    at.skip_spaces();
    return at.next() == '=' || (spaces && at.word() == "to");
  }

  Cursor at_;
  std::string text_;
  std::size_t pieces_ = 0;
  bool fills_ = false;
  bool names_ = false;
};

ExecutedText composed_text(Cursor at) {
  return Composed(at).read();
}

// "--" stands in front of AT in its line, with nothing between them that could end a string or
// another comment.
bool is_comment(std::string_view code, std::size_t at) {
  const std::size_t newline = code.substr(0, at).find_last_of("\r\n");
  const std::string_view line =
      code.substr(newline == npos ? 0 : newline + 1, at - (newline == npos ? 0 : newline + 1));
  const std::size_t dashes = line.find("--");
  return dashes != npos && line.find_first_of("'\"$") == npos && line.find("*/") == npos;
}

bool is_text_type(std::string_view word) {
  return word == "text" || word == "varchar";
}

// All that ever becomes of the variable NAME in CODE can be read. Given: nothing does, it is a
// parameter.
ExecutedText text_in_variable(std::string_view code, const std::string& name) {
  bool assigned = false;
  bool any_relation = false;
  bool opens = false;
  for (Cursor at(code, 0); !at.ended();) {
    if (!is_word_letter(at.next())) {
      at.skip();
      continue;
    }
    const std::size_t from = at.at();
    if (at.word() != name) continue;
    if (word_before(code, from) == "execute") continue;
    if (from > 0 && (code[from - 1] == '.' || code[from - 1] == '"' || code[from - 1] == '$'))
      return ExecutedText::MadeUp;
    Cursor behind = at;
    behind.skip_spaces();
    if (is_text_type(behind.word())) {
      behind.skip_spaces();
      if (behind.next() == ';') {
        assigned = true;
        continue;
      }
    }
    if (!behind.follows(":=")) return ExecutedText::MadeUp;
    behind.skip(2);
    behind.skip_spaces();
    Cursor again = behind;
    if (again.word() == name) { // q := q || ' LIMIT 1'
      again.skip_spaces();
      if (!again.follows("||")) return ExecutedText::MadeUp;
      again.skip(2);
      if (!Composed(again).goes_on(opens)) return ExecutedText::MadeUp;
      at = again;
    } else if (const ExecutedText what = composed_text(behind); what == ExecutedText::MadeUp) {
      return what;
    } else {
      any_relation = any_relation || what == ExecutedText::AnyRelation;
    }
    assigned = true;
  }
  if (any_relation) return opens ? ExecutedText::MadeUp : ExecutedText::AnyRelation;
  return assigned ? ExecutedText::Readable : ExecutedText::Given;
}

// What begins here are the columns of a function's result: AS t(x int, y text)
bool is_column_list(std::string_view statement, std::size_t at) {
  std::size_t from = at;
  while (from > 0 && (is_word_letter(statement[from - 1]) || is_space(statement[from - 1]))) --from;
  Cursor words(statement.substr(0, at), from);
  words.skip_spaces();
  if (from == 0 || statement[from - 1] != ')') return false;
  if (words.word() == "as") {
    words.skip_spaces();
    words.word();
  }
  words.skip_spaces();
  const std::string_view list = statement.substr(at + 1);
  const std::size_t end = std::min(list.find(')'), list.size());
  return words.ended() &&
         std::all_of(list.begin(), list.begin() + static_cast<std::ptrdiff_t>(end),
                     [](char c) { return is_word_letter(c) || is_space(c) || c == ','; });
}

} // namespace

ExecutedText executed_text(std::string_view code, std::size_t from) {
  Cursor at(code, from);
  at.skip_spaces();
  if (is_comment(code, from)) return ExecutedText::Readable;
  if (const ExecutedText what = composed_text(at); what != ExecutedText::MadeUp) return what;
  if (!is_word_letter(at.next()) || is_digit(at.next())) return ExecutedText::MadeUp;
  const std::string word = at.word();
  const std::size_t behind = at.at();
  at.skip_spaces();
  const bool apart = at.at() > behind;
  // CREATE TRIGGER ... EXECUTE FUNCTION f(), GRANT EXECUTE ON FUNCTION f
  if ((word == "function" || word == "procedure" || word == "on") && apart &&
      (is_word_letter(at.next()) || at.next() == '"'))
    return ExecutedText::Readable;
  const std::string next = at.word();
  const bool alone = next.empty() ? at.next() == ';' : apart && ends_executed(next);
  return alone ? text_in_variable(code, word) : ExecutedText::MadeUp;
}

bool gives_constants_only(std::string_view statement) {
  std::size_t calls = 0;
  bool closed = false;
  bool argument = false; // one is to begin
  for (Cursor at(statement, 0); !at.ended();) {
    at.skip_spaces();
    if (at.ended()) break;
    if (argument) {
      Cursor behind = at;
      if (const std::string word = behind.word();
          word == "true" || word == "false" || word == "null") {
        at = behind;
        argument = false;
        continue;
      }
    }
    const char next = at.next();
    if (next == '(' && closed && is_column_list(statement, at.at())) {
      while (at.next() != ')' && !at.ended()) at.skip();
      continue;
    }
    if (argument && next != '\'' && next != '$' && next != ')' && !is_digit(next)) return false;
    argument = next == '(' || (next == ',' && calls > 0);
    if (next == '\'') {
      if (at.at() > 0 && (is_word_letter(statement[at.at() - 1]) || statement[at.at() - 1] == '&'))
        return false;
      const std::size_t end = [&] {
        std::size_t i = at.at() + 1;
        while (i < statement.size() && (statement[i] != '\'' || statement.substr(i, 2) == "''"))
          i += statement[i] == '\'' ? 2 : 1;
        return i;
      }();
      at.skip(end + 1 - at.at());
      at.skip_spaces();
      if (!at.ended() && at.next() != ',' && at.next() != ')' && at.next() != ':') return false;
      continue;
    }
    if (next == '$' &&
        !is_digit(statement.substr(at.at() + 1).empty() ? '\0' : statement[at.at() + 1]))
      return false;
    if (next == '(' && ++calls > 1) return false;
    closed = closed || next == ')';
    if (!is_word_letter(next) && std::string_view("().,;:$*\"").find(next) == npos) return false;
    at.skip();
  }
  return calls == 1 && closed;
}

} // namespace weir::child
