#include "parser/own_command.h"

#include <string>

#include "common/base/ascii.h"
#include "common/base/text.h"
#include "parser/lexical.h"
#include "parser/names.h"
#include "parser/routines/dynamic_sql.h"

namespace weir::parser {
namespace {

// The tokens that count. A text is most often no command at all, so nothing is read ahead.
class Reader {
public:
  explicit Reader(std::string_view text) : lexer_(text) { next(); }

  const Token& token() const { return token_; }
  void next() { token_ = lexer_.next_code(); }
  // The word that comes next, in lower case; empty if it is none.
  std::string word() const {
    constexpr std::size_t kLongest = 63;
    const bool is_word = token_.kind == TokenKind::Word && token_.text.size() <= kLongest;
    return is_word ? lower(token_.text) : std::string();
  }
  // Moves on if the next token is this word or symbol.
  bool take(std::string_view wanted) {
    if (token_.kind == TokenKind::Symbol ? token_.text != wanted : word() != wanted) return false;
    next();
    return true;
  }
  bool is_semicolon() const { return token_.kind == TokenKind::Symbol && token_.text == ";"; }
  bool at_end() {
    while (is_semicolon()) next();
    return token_.kind == TokenKind::End;
  }

private:
  Lexer lexer_;
  Token token_;
};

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

std::optional<Statement> read_own_show(Reader& reader) {
  std::string name = reader.word();
  reader.next();
  if (is_pool_show(name))
    return reader.at_end() ? std::optional(own(std::move(name), {})) : std::nullopt;
  if (name != "route" || reader.token().kind != TokenKind::String) return std::nullopt;
  auto text = value_of(reader.token().text);
  reader.next();
  if (!text || !reader.at_end()) return std::nullopt;
  return own(std::move(name), std::move(*text));
}

std::optional<Statement> read_pgpool(Reader& reader) {
  std::string argument = reader.word();
  if (argument != "show" && argument != "set" && argument != "reset") return std::nullopt;
  const char* end = reader.token().text.data() + reader.token().text.size();
  const std::size_t verb = argument.size();
  reader.next();
  while (reader.token().kind != TokenKind::End && !reader.is_semicolon()) {
    const std::string_view text = reader.token().text;
    if (reader.token().kind == TokenKind::Broken) return std::nullopt;
    if (text.data() != end) argument += ' ';
    argument += text;
    end = text.data() + text.size();
    reader.next();
  }
  if (argument.size() == verb || !reader.at_end()) return std::nullopt;
  return own("pgpool", std::move(argument));
}

// The value of an option in lower case, or "true" if it has none.
std::optional<std::string> read_option_value(Reader& reader) {
  const Token token = reader.token();
  if (token.kind == TokenKind::Symbol) return "true";
  reader.next();
  return token.kind == TokenKind::String ? value_of(lower(token.text)) : lower(token.text);
}

// The other modes wait for durability, which only a server can confirm. TIMEOUT is ignored, because
// pgweir does not wait.
std::optional<Statement> read_wait(Reader& reader) {
  if (!reader.take("for") || !reader.take("lsn") || reader.token().kind != TokenKind::String)
    return std::nullopt;
  auto lsn = value_of(reader.token().text);
  reader.next();
  bool throws = true;
  if (reader.take("with")) {
    if (!reader.take("(")) return std::nullopt;
    do {
      const std::string name = reader.word();
      reader.next();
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
  if (!lsn || !reader.at_end()) return std::nullopt;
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
  return is_own_verb(Reader(text).word());
}

std::optional<Statement> read_own_command(std::string_view text, bool plain_only) {
  Reader reader(text);
  const std::string first = reader.word();
  if (!is_own_verb(first)) return std::nullopt;
  if (plain_only && !is_plain(text)) return std::nullopt;
  reader.next();
  if (first == "wait") return read_wait(reader);
  return first == "show" ? read_own_show(reader) : read_pgpool(reader);
}

} // namespace weir::parser
