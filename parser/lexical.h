// Splits SQL text into tokens as the server's scanner does with standard_conforming_strings on.
// Coarse on purpose: it tells where literals, quoted names and comments begin and end, which is
// what everything that does not parse needs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "common/base/ascii.h"

namespace weir::parser {

enum class TokenKind : std::uint8_t {
  End,
  Blank,     // a run of blanks
  Comment,   // to the end of the line, or nested /* */
  Word,      // identifier or keyword
  Name,      // "quoted", U&"quoted"
  Number,    // digits with point and exponent; a leading point is a symbol of its own
  String,    // '...', E'...', B'...', X'...', N'...', U&'...', $tag$...$tag$
  Parameter, // $1
  Symbol,    // one character
  Broken,    // a literal, name or comment without end: reaches to the end of the text
};

struct Token {
  TokenKind kind = TokenKind::End;
  std::string_view text; // lives as long as the lexer's text
};

// Whether each byte passes the test. A table is several times as fast as the test itself.
template <typename Test> constexpr std::array<bool, 256> byte_table(Test test) {
  std::array<bool, 256> table{};
  for (std::size_t c = 0; c < table.size(); ++c) table[c] = test(static_cast<char>(c));
  return table;
}

inline constexpr auto kWordStarts = byte_table(
    [](char c) { return is_letter(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80; });
constexpr bool is_word_start(char c) {
  return kWordStarts[static_cast<unsigned char>(c)];
}

inline constexpr auto kWordParts =
    byte_table([](char c) { return is_word_start(c) || is_digit(c) || c == '$'; });
constexpr bool is_word_part(char c) {
  return kWordParts[static_cast<unsigned char>(c)];
}

inline constexpr auto kOperatorParts = byte_table(
    [](char c) { return std::string_view("+-*/<>=~!@#%^&|`?").find(c) != std::string_view::npos; });
constexpr bool is_operator_part(char c) {
  return kOperatorParts[static_cast<unsigned char>(c)];
}

class Lexer {
public:
  explicit Lexer(std::string_view text) : text_(text) {}
  Token next();
  Token next_code(); // skips blanks and comments

private:
  Token take(TokenKind kind, std::size_t length);
  Token other();
  Token letter();
  Token number();
  Token dollar();
  Token quoted(TokenKind kind, std::size_t prefix, bool escapes);

  std::string_view text_; // what is left
};

// For parsers of single commands. It skips blanks and comments, and reads one token ahead.
class TokenReader {
public:
  explicit TokenReader(std::string_view text) : lexer_(text) { next(); }

  const Token& token() const { return token_; }
  // Returns the token that it leaves.
  Token next() { return std::exchange(token_, lexer_.next_code()); }
  // Moves on if the token is of this kind.
  bool take(TokenKind kind) { return next_if(token_.kind == kind); }
  // Moves on if the token is this symbol, or this word in any case.
  bool take(std::string_view lower_case) { return next_if(is_same_word(token_.text, lower_case)); }
  bool at_statement_end() const { return token_.kind == TokenKind::End || token_.text == ";"; }

private:
  bool next_if(bool matches) {
    if (matches) next();
    return matches;
  }

  Lexer lexer_;
  Token token_;
};

// Length of the comment at the start of TEXT, 0 if there is none; CLOSED tells whether it ends in
// the text. A line comment always does; its line end is not part of it.
std::size_t comment_length(std::string_view text, bool& closed);

// TEXT without blanks, comments and semicolons at its end. What begins at its start stays.
std::string_view without_tail(std::string_view text);

} // namespace weir::parser
