#include "parser/lexical.h"

#include <algorithm>

#include "common/base/ascii.h"

namespace weir::parser {
namespace {

bool is_one_of(char c, std::string_view set) {
  return set.find(c) != std::string_view::npos;
}

// The index of the first character from I on that is not of that class.
template <bool (*kIsOfClass)(char)> std::size_t end_of_run(std::string_view text, std::size_t i) {
  while (i < text.size() && kIsOfClass(text[i])) ++i;
  return i;
}

// Length of the $tag$ at the start of TEXT; 0: it is none.
std::size_t dollar_tag(std::string_view text) {
  std::size_t i = 1;
  if (i < text.size() && is_word_start(text[i])) {
    while (i < text.size() && is_word_part(text[i]) && text[i] != '$') ++i;
  }
  return i < text.size() && text[i] == '$' ? i + 1 : 0;
}

// The length up to and including the quote with which a string continues on another line, or 0.
std::size_t continuation_length(std::string_view text) {
  std::size_t i = 0;
  while (i < text.size() && (is_space(text[i]) || text.substr(i).starts_with("--")))
    i = is_space(text[i]) ? i + 1 : text.find_first_of("\r\n", i);
  const bool continues = i < text.size() && text[i] == '\'' &&
                         text.substr(0, i).find_first_of("\r\n") != std::string_view::npos;
  return continues ? i + 1 : 0;
}

} // namespace

[[gnu::noinline]] std::size_t comment_length(std::string_view text, bool& closed) {
  closed = true;
  if (text.starts_with("--")) return std::min(text.find_first_of("\r\n"), text.size());
  if (!text.starts_with("/*")) return 0;
  std::size_t depth = 1;
  std::size_t i = 2;
  while (i + 1 < text.size()) {
    if (text[i] == '/' && text[i + 1] == '*') {
      ++depth;
      i += 2;
    } else if (text[i] == '*' && text[i + 1] == '/') {
      i += 2;
      if (--depth == 0) return i;
    } else {
      ++i;
    }
  }
  closed = false;
  return text.size();
}

Token Lexer::take(TokenKind kind, std::size_t length) {
  const Token token{kind, {text_.data(), length}};
  text_.remove_prefix(length);
  return token;
}

[[gnu::noinline]] Token Lexer::quoted(TokenKind kind, std::size_t prefix, bool escapes) {
  const char quote = text_[prefix];
  std::size_t i = prefix + 1;
  while (i < text_.size()) {
    if (escapes && text_[i] == '\\') {
      i += 2;
    } else if (text_[i] != quote) {
      ++i;
    } else if (i + 1 < text_.size() && text_[i + 1] == quote) {
      i += 2;
    } else if (const std::size_t gap = escapes ? continuation_length(text_.substr(i + 1)) : 0) {
      i += gap + 1; // the next part has escapes too
    } else {
      return take(kind, i + 1);
    }
  }
  return take(TokenKind::Broken, text_.size());
}

[[gnu::noinline]] Token Lexer::letter() {
  // One letter glued to a quote is a kind of literal.
  if (text_.size() > 1 && text_[1] == '\'' && is_one_of(text_[0], "eEbBxXnN")) {
    return quoted(TokenKind::String, 1, text_[0] == 'e' || text_[0] == 'E');
  }
  if (text_.size() > 2 && is_one_of(text_[0], "uU") && text_[1] == '&') {
    if (text_[2] == '\'') return quoted(TokenKind::String, 2, false);
    if (text_[2] == '"') return quoted(TokenKind::Name, 2, false);
  }
  return take(TokenKind::Word, 1);
}

[[gnu::noinline]] Token Lexer::number() {
  std::size_t i = end_of_run<is_digit>(text_, 1);
  if (i < text_.size() && text_[i] == '.') i = end_of_run<is_digit>(text_, i + 1);
  if (i < text_.size() && is_one_of(text_[i], "eE")) {
    std::size_t exponent = i + 1;
    if (exponent < text_.size() && is_one_of(text_[exponent], "+-")) ++exponent;
    if (exponent < text_.size() && is_digit(text_[exponent]))
      i = end_of_run<is_digit>(text_, exponent);
  }
  return take(TokenKind::Number, i);
}

[[gnu::noinline]] Token Lexer::dollar() {
  if (text_.size() > 1 && is_digit(text_[1]))
    return take(TokenKind::Parameter, end_of_run<is_digit>(text_, 1));
  const std::size_t tag = dollar_tag(text_);
  if (tag == 0) return take(TokenKind::Symbol, 1);
  const std::size_t end = text_.find(text_.substr(0, tag), tag);
  if (end == std::string_view::npos) return take(TokenKind::Broken, text_.size());
  return take(TokenKind::String, end + tag);
}

// Words, blanks and symbols are most of the tokens. The attributes leave them without any call.
[[gnu::flatten]] Token Lexer::next() {
  if (text_.empty()) return {};
  const char c = text_[0];
  if (is_word_start(c)) {
    const std::size_t length = end_of_run<is_word_part>(text_, 1);
    return length > 1 ? take(TokenKind::Word, length) : letter();
  }
  return is_space(c) ? take(TokenKind::Blank, end_of_run<is_space>(text_, 1)) : other();
}

Token Lexer::other() {
  const char c = text_[0];
  if (is_digit(c)) return number();
  if (c == '\'') return quoted(TokenKind::String, 0, false);
  if (c == '"') return quoted(TokenKind::Name, 0, false);
  if (c == '$') return dollar();
  if (c == '-' || c == '/') {
    bool closed = false;
    const std::size_t length = comment_length(text_, closed);
    if (length > 0) return take(closed ? TokenKind::Comment : TokenKind::Broken, length);
  }
  return take(TokenKind::Symbol, 1);
}

[[gnu::flatten]] Token Lexer::next_code() {
  while (true) {
    text_.remove_prefix(end_of_run<is_space>(text_, 0));
    const Token token = next();
    if (token.kind != TokenKind::Comment) return token;
  }
}

std::string_view without_tail(std::string_view text) {
  Lexer lexer(text);
  std::size_t end = 0;
  for (Token token = lexer.next_code(); token.kind != TokenKind::End; token = lexer.next_code()) {
    if (token.text == ";") continue;
    end = static_cast<std::size_t>(token.text.data() - text.data()) + token.text.size();
  }
  return text.substr(0, end);
}

} // namespace weir::parser
