#include "parser/own_command.h"

#include <string>

#include "common/base/ascii.h"
#include "common/base/text.h"
#include "parser/lexical.h"
#include "parser/names.h"
#include "parser/routines/dynamic_sql.h"

namespace weir::parser {
namespace {

// In lower case; empty if the token is no word.
std::string word_of(const Token& token) {
  constexpr std::size_t kLongest = 63;
  const bool is_word = token.kind == TokenKind::Word && token.text.size() <= kLongest;
  return is_word ? lower(token.text) : std::string();
}

// Only semicolons are left.
bool at_end(TokenReader& reader) {
  while (reader.token().text == ";") reader.next();
  return reader.token().kind == TokenKind::End;
}

// The value of a token of kind String. Nothing for a bit string, N'...' or an invalid escape.
std::optional<std::string> value_of(std::string_view literal) {
  if (literal.starts_with('\'')) return take_quoted(literal, '\'');
  const SqlTexts value = evaluate_text(literal, {});
  return value.known() ? std::optional(value.texts().front()) : std::nullopt;
}

Statement own(std::string identifier, std::string argument) {
  Statement statement;
  statement.kind = StatementKind::PoolShow;
  statement.identifier = std::move(identifier);
  statement.argument = std::move(argument);
  return statement;
}

std::optional<Statement> read_own_show(TokenReader& reader) {
  std::string name = word_of(reader.next());
  if (is_pool_show(name))
    return at_end(reader) ? std::optional(own(std::move(name), {})) : std::nullopt;
  if (name != "route" || reader.token().kind != TokenKind::String) return std::nullopt;
  auto text = value_of(reader.next().text);
  if (!text || !at_end(reader)) return std::nullopt;
  return own(std::move(name), std::move(*text));
}

std::optional<Statement> read_pgpool(TokenReader& reader) {
  const Token verb = reader.next();
  std::string argument = word_of(verb);
  if (argument != "show" && argument != "set" && argument != "reset") return std::nullopt;
  if (reader.at_statement_end()) return std::nullopt;
  for (std::string_view previous = verb.text; !reader.at_statement_end();) {
    const Token token = reader.next();
    if (token.kind == TokenKind::Broken) return std::nullopt;
    if (token.text.data() != previous.data() + previous.size()) argument += ' ';
    argument += token.text;
    previous = token.text;
  }
  if (!at_end(reader)) return std::nullopt;
  return own("pgpool", std::move(argument));
}

// The value of an option in lower case, or "true" if it has none.
std::optional<std::string> read_option_value(TokenReader& reader) {
  if (reader.token().kind == TokenKind::Symbol) return "true";
  const Token token = reader.next();
  return token.kind == TokenKind::String ? value_of(lower(token.text)) : lower(token.text);
}

// The other modes wait for durability, which only a server can confirm. TIMEOUT is ignored, because
// pgweir does not wait.
std::optional<Statement> read_wait(TokenReader& reader) {
  if (!reader.take("for") || !reader.take("lsn") || reader.token().kind != TokenKind::String)
    return std::nullopt;
  auto lsn = value_of(reader.next().text);
  bool throws = true;
  if (reader.take("with")) {
    if (!reader.take("(")) return std::nullopt;
    do {
      const std::string name = word_of(reader.next());
      const std::string value = read_option_value(reader).value_or("");
      const bool is_on = value == "true" || value == "on" || value == "1";
      const bool is_off = value == "false" || value == "off" || value == "0";
      if (name == "no_throw" && (is_on || is_off)) {
        throws = is_off;
      } else if (name != "timeout" && (name != "mode" || value != "standby_replay")) {
        return std::nullopt;
      }
    } while (reader.take(","));
    if (!reader.take(")")) return std::nullopt;
  }
  if (!lsn || !at_end(reader)) return std::nullopt;
  return own(std::string(throws ? kWaitForLsn : kWaitForLsnNoThrow), std::move(*lsn));
}

bool is_own_verb(std::string_view word) {
  return word == "show" || word == "pgpool" || word == "wait";
}

bool is_plain(std::string_view text) {
  return is_ascii(text) && text.find('\\') == std::string_view::npos;
}

} // namespace

bool begins_own_command(std::string_view text) {
  return is_own_verb(word_of(Lexer(text).next_code()));
}

std::optional<Statement> read_own_command(std::string_view text, bool plain_only) {
  TokenReader reader(text);
  const std::string first = word_of(reader.token());
  if (!is_own_verb(first)) return std::nullopt;
  if (plain_only && !is_plain(text)) return std::nullopt;
  reader.next();
  if (first == "wait") return read_wait(reader);
  return first == "show" ? read_own_show(reader) : read_pgpool(reader);
}

} // namespace weir::parser
