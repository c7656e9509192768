#include "child/routing/code_traces.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "child/routing/executed_text.h"
#include "common/base/ascii.h"
#include "lb/builtin.h"
#include "parser/names.h"

namespace weir::child {
namespace {

// A server takes no longer names, and a text with more of them does not set them all.
constexpr std::size_t kMaxParameters = 200;
constexpr std::size_t kMaxParameterBytes = 128;
constexpr std::size_t kMaxCallBytes = 4096; // of a set_config(), up to its end

bool is_word(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '$' ||
         static_cast<unsigned char>(c) >= 0x80;
}

// $$BEGIN, $x$SET
std::string_view without_dollar_quotes(std::string_view word) {
  const std::size_t quote = word.starts_with('$') ? word.find('$', 1) : std::string_view::npos;
  if (quote != std::string_view::npos) word.remove_prefix(quote + 1);
  return word.substr(0, word.find('$'));
}

// What may change something that stays with the session, beside SET and set_config(). EXECUTE: a
// text that nobody has seen. set_limit() is pg_trgm's.
constexpr std::array<std::string_view, 11> kStirs = {
    "deallocate", "discard",   "hold", "listen",    "pg_temp",  "prepare",
    "reset",      "set_limit", "temp", "temporary", "unlisten",
};

bool stirs(std::string_view word) {
  return std::find(kStirs.begin(), kStirs.end(), word) != kStirs.end() ||
         word.find("advisory") != std::string_view::npos || word.starts_with("dblink");
}

// Most words are none of PostgreSQL's functions of the kind, all of which have such names.
bool runs_text(std::string_view word) {
  return word.find('_') != std::string_view::npos &&
         lb::builtin_function(word) == lb::BuiltinFunction::OpaqueEffect;
}

// Of extensions: C code that says it is STABLE. (dblink's is feared for more.)
bool runs_query_of_extension(std::string_view word) {
  return word.starts_with("crosstab") || word.starts_with("connectby") ||
         word.starts_with("xpath_table");
}

// ... and these run a query that they are given, or read a relation of a name that they are given.
bool runs_query(std::string_view word) {
  return word.starts_with("query_to_xml") || word.starts_with("table_to_xml") ||
         word == "ts_stat" || runs_query_of_extension(word);
}
// These run whatever there is, or what nobody has looked for.
bool runs_anything(std::string_view word) {
  return word.starts_with("schema_to_xml") || word.starts_with("database_to_xml") ||
         word == "ts_rewrite";
}

bool may_end(std::string_view word) {
  return word == "drop" || word == "discard" || word == "close" || word == "unlisten" ||
         word == "deallocate" || word.find("unlock") != std::string_view::npos;
}

void add_name(std::string name, std::vector<std::string>& out) {
  if (name.empty() || name.size() > kMaxParameterBytes || name.find('.') == std::string::npos ||
      out.size() >= kMaxParameters)
    return;
  if (std::find(out.begin(), out.end(), name) == out.end()) out.push_back(std::move(name));
}

class TraceReader {
public:
  TraceReader(std::string_view text, CodeTraces& out) : text_(text), out_(out) {}

  void read() {
    while (pos_ < text_.size()) {
      if (!is_word(text_[pos_])) {
        if (text_[pos_] == ';') updates_ = false;
        ++pos_;
        continue;
      }
      const std::size_t from = pos_;
      while (pos_ < text_.size() && is_word(text_[pos_])) ++pos_;
      take(lower(without_dollar_quotes(text_.substr(from, pos_ - from))), from == 0);
    }
  }

private:
  void take(const std::string& word, bool first) {
    if (word == "update") updates_ = true;
    // an UPDATE of it is a SET, of what a server lists
    if (word == "pg_settings" && updates_) out_.quiet = false;
    const bool given = word == "execute" || runs_text(word) || runs_query_of_extension(word);
    if (given || stirs(word)) out_.quiet = false;
    if (may_end(word)) out_.ends = true;
    if (word.find("pg_prepared_statement") != std::string::npos ||
        (word == "u" && text_.substr(pos_, 2) == "&\""))
      out_.names_statements = true;
    if (word == "u" && text_.substr(pos_, 2) == "&\"") { // a name that may be any
      out_.quiet = false;
      out_.unclear_names = true;
    }
    if (given) out_.runs_texts = true;
    // The first word of a text is SQL's own EXECUTE, of a statement that has been prepared.
    if (word == "execute" && !first) take_executed(pos_);
    if (runs_query(word) && peek() == '(') take_query();
    // All that there is to read of such a function.
    if (runs_query_of_extension(word) && first && peek() == '\0') out_.runs_given = true;
    if (runs_anything(word) && peek() == '(') out_.unclear_names = true;
    if (lb::outlives_reset(word)) unseen();
    if (word == "load" && peek() == '\'') unseen();
    if (word == "set_config") take_set_config();
    if (word == "set" && !std::exchange(updates_, false)) take_set();
  }

  void unseen() {
    out_.unseen = true;
    out_.quiet = false;
  }

  void skip_spaces() {
    while (pos_ < text_.size() && is_space(text_[pos_])) ++pos_;
  }
  char peek() {
    skip_spaces();
    return pos_ < text_.size() ? text_[pos_] : '\0';
  }
  // Strings in strings have their quotation marks doubled.
  void skip_quotes() {
    while (pos_ < text_.size() && (text_[pos_] == '\'' || text_[pos_] == '\\')) ++pos_;
  }

  // Words with dots between them, as a name is written, folded; what stands behind it is next.
  std::string dotted() {
    std::string name;
    while (pos_ < text_.size() &&
           (is_word(text_[pos_]) || text_[pos_] == '.' || text_[pos_] == '"')) {
      if (text_[pos_] != '"') name += text_[pos_];
      ++pos_;
    }
    return lower(name);
  }
  // There may be spaces around the dots.
  std::string spaced() {
    std::string name = dotted();
    while (!name.empty() && (peek() == '.' || (name.ends_with('.') && is_word(peek()))))
      name += dotted();
    return name;
  }

  // Of the call whose arguments begin here: the last one is the word TRUE, and what is set ends
  // with the transaction.
  bool is_local() const {
    int depth = 1;
    bool quoted = false;
    std::size_t last = std::string_view::npos;
    const std::size_t end = std::min(text_.size(), pos_ + kMaxCallBytes);
    for (std::size_t i = pos_; i < end; ++i) {
      const char c = text_[i];
      if (c == '\'') quoted = !quoted;
      if (quoted) continue;
      if (c == '(') ++depth;
      if (c == ',' && depth == 1) last = i + 1;
      if (c == ')' && --depth == 0) {
        if (last == std::string_view::npos) return false;
        while (last < i && is_space(text_[last])) ++last;
        const std::string_view word = text_.substr(last, i - last);
        return lower(word.substr(0, word.find_last_not_of(" \t\r\n") + 1)) == "true";
      }
    }
    return false;
  }

  void take_executed(std::size_t at) {
    const ExecutedText what = executed_text(text_, at);
    if (what == ExecutedText::Given) out_.runs_given = true;
    if (what == ExecutedText::AnyRelation) out_.any_relation = true;
    if (what == ExecutedText::MadeUp) out_.unclear_names = true;
  }

  // query_to_xml('SELECT ...'), query_to_xml($1)
  void take_query() {
    const std::size_t begin = text_.find_first_not_of(" \t\r\n", pos_ + 1);
    if (begin != std::string_view::npos && text_[begin] == '$' && begin + 1 < text_.size() &&
        std::isdigit(static_cast<unsigned char>(text_[begin + 1])) != 0) {
      pos_ = begin + 1;
      skip_word();
      (ends_argument() ? out_.runs_given : out_.unclear_names) = true;
    } else {
      take_executed(pos_ + 1);
    }
  }

  void skip_word() {
    while (pos_ < text_.size() && is_word(text_[pos_])) ++pos_;
  }

  // Nothing is added to the argument whose first part ends here: , or ::text,
  bool ends_argument() {
    while (peek() == ':') {
      while (peek() == ':') ++pos_;
      dotted();
    }
    return peek() == ',' || peek() == ')';
  }

  void take_set_config() {
    // a word in a comment, or the name of something, or the text goes on elsewhere
    if (peek() != '(') {
      out_.quiet = false;
      if (peek() == '\'') out_.unclear_names = true;
      return;
    }
    ++pos_;
    // which no end of a transaction takes back
    const bool seed = lower(text_.substr(pos_, 16)).find("seed") != std::string::npos;
    if (!seed && is_local()) return;
    out_.quiet = false;
    if (peek() == '$' && pos_ + 1 < text_.size() &&
        std::isdigit(static_cast<unsigned char>(text_[pos_ + 1])) != 0) {
      ++pos_;
      skip_word();
      (ends_argument() ? out_.bound_names : out_.unclear_names) = true;
      return;
    }
    if ((peek() == 'E' || peek() == 'e') && pos_ + 1 < text_.size() && text_[pos_ + 1] == '\'')
      ++pos_;
    if (peek() != '\'') {
      out_.unclear_names = true;
      return;
    }
    skip_quotes();
    const std::string name = dotted();
    const bool closed = pos_ < text_.size() && text_[pos_] == '\'';
    skip_quotes();
    take_name(name, closed && ends_argument());
  }

  void take_set() {
    skip_spaces();
    std::string name = spaced();
    const bool local = name == "local";
    if (local || name == "session") {
      skip_spaces();
      name = spaced();
    }
    if (local && name != "seed") return;
    out_.quiet = false;
    take_name(name, !goes_on(name));
  }

  // NAME, which ends here, is but a part of one: format('SET %I = ...'), 'SET ' || name, SET
  // app/**/.tenant, E'SET app\x2etenant'
  bool goes_on(std::string_view name) {
    const char next = peek();
    const std::string_view two = text_.substr(pos_, 2);
    if (next == '%' || next == '\\' || two == "||" || two == "--" || two == "/*" || two == "&\"")
      return true;
    return next == '\'' && (name.empty() || name.ends_with('.'));
  }

  void take_name(const std::string& name, bool whole) {
    if (!whole) {
      out_.unclear_names = true;
    } else if (name == "seed") {
      unseen();
    } else {
      add_name(name, out_.parameters);
    }
  }

  std::string_view text_;
  CodeTraces& out_;
  std::size_t pos_ = 0;
  bool updates_ = false; // the next SET is that of an UPDATE
};

} // namespace

void add_traces(std::string_view text, CodeTraces& out) {
  TraceReader(text, out).read();
}

void add_words(std::string_view text, std::set<std::string>& out) {
  for (std::size_t pos = 0; pos < text.size();) {
    const std::size_t from = pos;
    while (pos < text.size() && is_word(text[pos])) ++pos;
    // Words are cached, and a server ignores all but 63 bytes. Cut between UTF-8 characters.
    std::size_t end = std::min(pos, from + 128);
    while (end < pos && end > from + 124 && (static_cast<unsigned char>(text[end]) & 0xc0U) == 0x80)
      --end;
    if (pos > from && std::isdigit(static_cast<unsigned char>(text[from])) == 0)
      out.emplace(text.substr(from, end - from));
    if (pos == from) ++pos;
  }
}

void add_dotted_names(std::string_view text, std::vector<std::string>& out) {
  for (std::size_t pos = 0; pos < text.size();) {
    const std::size_t from = pos;
    while (pos < text.size() && (is_word(text[pos]) || text[pos] == '.')) ++pos;
    if (pos > from) add_name(lower(text.substr(from, pos - from)), out);
    if (pos == from) ++pos;
  }
}

void add_all(const CodeTraces& other, CodeTraces& out) {
  out.quiet = out.quiet && other.quiet;
  out.bound_names = out.bound_names || other.bound_names;
  out.unclear_names = out.unclear_names || other.unclear_names;
  out.any_relation = out.any_relation || other.any_relation;
  out.unseen = out.unseen || other.unseen;
  out.ends = out.ends || other.ends;
  out.runs_texts = out.runs_texts || other.runs_texts;
  out.runs_given = out.runs_given || other.runs_given;
  out.composed = out.composed || other.composed;
  out.names_statements = out.names_statements || other.names_statements;
  for (const std::string& name : other.parameters) add_name(name, out.parameters);
}

} // namespace weir::child
