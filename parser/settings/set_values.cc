#include "parser/settings/set_values.h"

#include <algorithm>
#include <array>

#include "common/base/ascii.h"
#include "parser/lexical.h"
#include "parser/names.h"

namespace weir::parser {
namespace {

constexpr std::string_view kQuotedMarker = "'\x01'";
constexpr std::string_view kMarker = kQuotedMarker.substr(1, 1);
constexpr std::string_view kNameMarker = "\"\x01\"";
constexpr std::size_t kLongestSet = 4096;
constexpr std::size_t kLongestName = 63; // the parser cuts longer ones

enum class Verb : std::uint8_t { Other, Set, Savepoint };

Verb verb_of(std::string_view word) {
  if (is_same_word(word, "set")) return Verb::Set;
  const bool names_savepoint = is_same_word(word, "savepoint") || is_same_word(word, "release") ||
                               is_same_word(word, "rollback");
  return names_savepoint ? Verb::Savepoint : Verb::Other;
}

// Spares most new statements the search for values.
bool is_ordinary_statement(std::string_view text) {
  if (text.empty() || !is_letter(text.front()) || text.find(';') < text.size() - 1) return false;
  if (verb_of({text.begin(), std::ranges::find_if_not(text, is_word_part)}) != Verb::Other)
    return false;
  constexpr std::string_view kEnd = "_config";
  for (std::size_t at = text.find('_'); at != text.npos; at = text.find('_', at + 1)) {
    if (is_same_word(text.substr(at, kEnd.size()), kEnd)) return false;
  }
  return true;
}

// The last four tokens.
class Preceding {
public:
  void add(std::string_view token) { tokens_[++last_ % tokens_.size()] = token; }
  // 0 is the nearest.
  std::string_view operator[](std::size_t distance) const {
    return tokens_[(last_ - distance) % tokens_.size()];
  }

private:
  std::array<std::string_view, 4> tokens_;
  std::size_t last_ = 0;
};

bool is_set_value(const Token& token, const Preceding& before, Verb verb) {
  if (token.kind != TokenKind::String && token.kind != TokenKind::Number) return false;
  if (verb == Verb::Set)
    return before[2] == "." && (before[0] == "=" || is_same_word(before[0], "to"));
  return token.kind == TokenKind::String && before[0] == "," && before[2] == "(" &&
         before[1].find('.') != std::string_view::npos && is_same_word(before[3], "set_config");
}

// It cannot be a keyword, of which none has a digit, and no other fact depends on it.
bool is_plain_name(const Token& token) {
  std::string_view name = token.text;
  if (token.kind == TokenKind::Name) {
    name = name.substr(1, name.size() - 2);
    if (name.empty() || name.find('"') != std::string_view::npos) return false;
  } else if (token.kind != TokenKind::Word || std::none_of(name.rbegin(), name.rend(), is_digit) ||
             !is_ascii(name)) {
    return false;
  }
  return name.size() <= kLongestName && !contains_temp(name);
}

// The parser returns it as written, and no other fact depends on it.
bool is_plain_value(const Token& token) {
  const std::string_view text = token.text;
  if (token.kind == TokenKind::Number)
    return std::ranges::all_of(text, is_digit) && (text.size() == 1 || text.front() != '0');
  const auto quotes = static_cast<std::size_t>(std::ranges::count(text, '\''));
  return text.find('\\') == std::string_view::npos && !has_date_word(text, quotes) &&
         !contains_temp(text);
}

// Such a token could spell the marker.
bool may_have_escapes(const Token& token) {
  return (token.kind == TokenKind::String && token.text.front() != '\'') ||
         (token.kind == TokenKind::Name && token.text.front() != '"');
}

void assign_unquoted(std::string& out, std::string_view written) {
  out.clear();
  if (written.front() == '\'') written = written.substr(1, written.size() - 2);
  for (std::size_t quote = 0; (quote = written.find('\'')) != std::string_view::npos;) {
    out += written.substr(0, quote + 1);
    written.remove_prefix(quote + 2);
  }
  out += written;
}

void assign_name(std::string& out, std::string_view written) {
  const bool is_quoted = written.front() == '"';
  out = is_quoted ? written.substr(1, written.size() - 2) : written;
  if (!is_quoted) std::ranges::transform(out, out.begin(), [](char c) { return lower(c); });
}

bool assign_value(const SetChange& pattern, std::string_view written, SetChange& change) {
  const std::string_view replay = pattern.replay;
  const std::size_t at = replay.find(kQuotedMarker);
  // pgweir acts on the values of its own parameters.
  if (at == std::string::npos || pattern.parameter.starts_with("pgweir.")) return false;
  change.replay.clear();
  change.replay.append(replay.substr(0, at)).append(written);
  change.replay.append(replay.substr(at + kQuotedMarker.size()));
  assign_unquoted(change.literal, written);
  return true;
}

} // namespace

[[gnu::flatten]] bool SetValues::read(std::string_view text) {
  pattern_.clear();
  values_.clear();
  names_ = 0;
  if (text.size() > kLongestSet || is_ordinary_statement(text)) return false;
  if (text.find(kMarker.front()) != std::string_view::npos) return false;
  if (text.find('\0') != std::string_view::npos) return false; // classify() rejects such a text
  Lexer lexer(text);
  Preceding before;
  const char* copied = text.data();
  const auto replace = [&](std::string_view value, std::string_view marker) {
    pattern_.append(std::string_view(copied, value.data())).append(marker);
    copied = value.data() + value.size();
    values_.push_back(value);
  };
  bool starts_statement = true;
  Verb verb = Verb::Other;
  for (Token token = lexer.next_code(); token.kind != TokenKind::End; token = lexer.next_code()) {
    if (may_have_escapes(token)) return false;
    if (starts_statement) {
      verb = verb_of(token.text);
    } else if (verb == Verb::Savepoint && before[0] != "&" && is_plain_name(token)) {
      replace(token.text, kNameMarker); // after U&, its quotes would make a valid name
      ++names_;
    } else if (is_set_value(token, before, verb)) {
      if (!is_plain_value(token)) return false;
      replace(token.text, kQuotedMarker);
    }
    starts_statement = token.text == ";";
    before.add(token.text);
  }
  if (values_.empty()) return false;
  pattern_.append(std::string_view(copied, text.data() + text.size()));
  return true;
}

[[gnu::flatten]] bool SetValues::fill(const StatementFacts& pattern, StatementFacts& facts) const {
  using enum StatementKind;
  auto value = values_.begin();
  auto statement = facts.statements.begin();
  for (const Statement& marked : pattern.statements) {
    Statement& filled = *statement++;
    const StatementKind kind = marked.kind;
    if ((kind == Savepoint || kind == Release || kind == RollbackTo) &&
        marked.identifier == kMarker) {
      if (value == values_.end()) return false;
      assign_name(filled.identifier, *value++);
    }
    if (kind != Set && kind != Select) continue;
    for (std::size_t i = 0; i < marked.sets.size(); ++i) {
      if (marked.sets[i].literal != kMarker) continue;
      if (value == values_.end() || !assign_value(marked.sets[i], *value++, filled.sets[i]))
        return false;
    }
  }
  return value == values_.end();
}

} // namespace weir::parser
