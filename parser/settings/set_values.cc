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
constexpr std::size_t kLongestSet = 4096;

// The last four tokens, the nearest first.
using Preceding = std::array<Token, 4>;

bool is_set_value(const Token& token, const Preceding& before) {
  if (token.kind != TokenKind::String && token.kind != TokenKind::Number) return false;
  if (before[2].text == ".") return before[0].text == "=" || is_same_word(before[0].text, "to");
  return token.kind == TokenKind::String && before[0].text == "," && before[2].text == "(" &&
         before[1].text.find('.') != std::string_view::npos &&
         is_same_word(before[3].text, "set_config");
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

} // namespace

bool SetValues::read(std::string_view text) {
  pattern_.clear();
  values_.clear();
  if (text.size() > kLongestSet || text.find(kMarker) != std::string_view::npos) return false;
  if (text.find('\0') != std::string_view::npos) return false; // classify() rejects such a text
  Lexer lexer(text);
  Preceding before;
  const char* copied = text.data();
  bool starts_statement = true;
  bool in_set = false;
  for (Token token = lexer.next_code(); token.kind != TokenKind::End; token = lexer.next_code()) {
    if (may_have_escapes(token)) return false;
    if (starts_statement) in_set = is_same_word(token.text, "set");
    starts_statement = token.text == ";";
    if (is_set_value(token, before) && in_set == (before[2].text == ".")) {
      if (!is_plain_value(token)) return false;
      pattern_.append(copied, token.text.data()).append(kQuotedMarker);
      copied = token.text.data() + token.text.size();
      values_.push_back(token.text);
    }
    before = {token, before[0], before[1], before[2]};
  }
  pattern_.append(copied, text.data() + text.size());
  return !values_.empty();
}

bool SetValues::fill(StatementFacts& facts) const {
  auto value = values_.begin();
  for (Statement& statement : facts.statements) {
    if (statement.kind != StatementKind::Set && statement.kind != StatementKind::Select) continue;
    for (SetChange& change : statement.sets) {
      if (change.literal != kMarker) continue;
      const std::size_t at = change.replay.find(kQuotedMarker);
      // pgweir acts on the values of its own parameters.
      if (value == values_.end() || at == std::string::npos ||
          change.parameter.starts_with("pgweir."))
        return false;
      change.replay.replace(at, kQuotedMarker.size(), *value);
      assign_unquoted(change.literal, *value++);
    }
  }
  return value == values_.end();
}

} // namespace weir::parser
