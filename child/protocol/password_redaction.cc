#include "child/protocol/password_redaction.h"

#include <algorithm>
#include <initializer_list>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/text.h"
#include "parser/lexical.h"

namespace weir::child {
namespace {

// A quoted identifier is Code.
enum class SpanKind { Code, Literal, Comment, Semicolon };
struct SqlSpan {
  SpanKind kind;
  std::size_t size;
};

bool is_word_character(char c) {
  return parser::is_word_start(c) || is_digit(c);
}

std::size_t word_size(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::find_if_not(text, is_word_character) - text.begin());
}

// The size of `text` up to and including the first `end` at or after `from`; all if there is none.
std::size_t size_through(std::string_view text, std::string_view end, std::size_t from) {
  const std::size_t at = text.find(end, from);
  return at == std::string_view::npos ? text.size() : at + end.size();
}

// `text` is not empty. A doubled quote ends one span and starts the next.
SqlSpan first_span(std::string_view text) {
  using enum SpanKind;
  if (text.starts_with(';')) return {Semicolon, 1};
  if (text.starts_with('\'')) return {Literal, size_through(text, "'", 1)};
  if (text.starts_with('"')) return {Code, size_through(text, "\"", 1)};
  bool closed = false;
  if (const std::size_t size = parser::comment_length(text, closed)) return {Comment, size};
  if (text.starts_with('$')) {
    const std::string_view tag = text.substr(0, word_size(text.substr(1)) + 2);
    if (tag.size() < 2 || !tag.ends_with('$') || is_digit(tag[1])) return {Code, 1};
    return {Literal, size_through(text, tag, tag.size())};
  }
  std::size_t size = word_size(text);
  while (size > 0 && text.substr(size).starts_with('$')) // part of an identifier
    size += 1 + word_size(text.substr(size + 1));
  return {Code, std::max<std::size_t>(size, 1)};
}

// Reads the words of one statement in order.
class PasswordFinder {
public:
  // Where a password starts in `text`, if a word of its first `span` introduces one. `text` is in
  // lower case.
  std::optional<std::size_t> find(std::string_view text, SqlSpan span) {
    for (std::size_t at = 0; at < span.size;) {
      const std::string_view word = text.substr(at, word_size(text.substr(at)));
      at += std::max<std::size_t>(word.size(), 1);
      if (word.empty()) continue;
      note(word);
      const std::string_view rest = text.substr(at);
      if (const auto offset = password_in_uri(rest.substr(0, span.size - at))) return at + *offset;
      if (!names_password(word)) continue;
      const std::size_t quote = rest.starts_with('"') && word_size(rest.substr(1)) == 0 ? 1 : 0;
      if (starts_value(rest.substr(quote), span.kind)) return at + quote;
    }
    return std::nullopt;
  }

private:
  // A word may end with the keyword, because an escape such as \n can precede it.
  void note(std::string_view word) {
    const bool role = word == "role" || word == "user" || word == "group";
    defines_role_ = defines_role_ || (follows_verb_ && role);
    follows_verb_ = word.ends_with("create") || word.ends_with("alter");
    defines_object_ = defines_object_ || follows_verb_;
    has_options_ = has_options_ || word == "options";
    sets_parameter_ = sets_parameter_ || (word == "set" && (defines_object_ || is_first_));
    is_first_ = false;
  }

  bool names_password(std::string_view word) const {
    const auto ends_with_any = [word](std::initializer_list<std::string_view> endings) {
      return std::ranges::any_of(endings, [word](auto end) { return word.ends_with(end); });
    };
    if (ends_with_any({"password", "passwd", "pwd", "passphrase"})) return true;
    if (defines_role_ && word == "identified") return true;
    if (sets_parameter_ && word == "key") return true;
    // Foreign data wrappers and applications have their own names.
    return (has_options_ || sets_parameter_) && ends_with_any({"secret", "token", "_key"});
  }

  bool starts_value(std::string_view rest, SpanKind kind) const {
    rest = skip_spaces(rest);
    if (rest.starts_with('=') && kind != SpanKind::Code) return true;
    if (sets_parameter_ && (rest.starts_with('=') || rest.substr(0, word_size(rest)) == "to"))
      return true;
    if (!defines_object_) return false;
    // A forgotten quote is a syntax error, but the statement is logged first.
    const std::string_view word = rest.substr(0, word_size(rest));
    if (defines_role_ && !word.empty() && word != "null") return true;
    // % is a placeholder of format(). A comment here is taken to precede the value.
    constexpr std::string_view kStarts[] = {"'",  "e'",  "n'", "u&", "$",  "\"",
                                            "\\", "e\\", "=",  "%",  "/*", "--"};
    return std::ranges::any_of(kStarts, [rest](auto start) { return rest.starts_with(start); });
  }

  // `rest` follows a word. In "://user:password@host", the offset after the second colon.
  static std::optional<std::size_t> password_in_uri(std::string_view rest) {
    constexpr std::string_view kStart = "://";
    if (!rest.starts_with(kStart)) return std::nullopt;
    const std::string_view authority = rest.substr(0, rest.find_first_of("/\" \n", kStart.size()));
    const std::size_t colon = authority.find(':', kStart.size());
    if (authority.find('@', colon) == std::string_view::npos) return std::nullopt;
    return colon + 1;
  }

  bool follows_verb_ = false;   // the last word was CREATE or ALTER
  bool defines_object_ = false; // any word was
  bool defines_role_ = false;
  bool has_options_ = false;
  bool sets_parameter_ = false;
  bool is_first_ = true;
};

} // namespace

std::string redact_passwords(std::string_view sql) {
  const std::string lowered = lower(sql);
  // Whether \' ends a constant depends on its kind and on settings. If the text has one, the end
  // of a statement is not known, so all of the text is treated as one constant.
  const bool ambiguous = sql.find("\\'") != std::string_view::npos;
  std::string out;
  PasswordFinder statement;
  bool hiding = false;
  for (std::size_t at = 0; at < sql.size();) {
    const std::string_view rest = sql.substr(at);
    const SqlSpan span = ambiguous ? SqlSpan{SpanKind::Literal, rest.size()} : first_span(rest);
    const std::string_view text = std::string_view(lowered).substr(at);
    at += span.size;
    if (span.kind == SpanKind::Semicolon) {
      statement = {};
      hiding = false;
    }
    if (hiding) continue;
    // A comment has no effect on the statement around it, so it cannot be used to hide one.
    const bool comment = span.kind == SpanKind::Comment;
    const auto password = comment ? PasswordFinder(statement).find(text.substr(0, span.size), span)
                                  : statement.find(text, span);
    out += rest.substr(0, password.value_or(span.size));
    if (!password) continue;
    out += comment && rest.starts_with("/*") ? " [redacted] */" : " [redacted]";
    hiding = !comment;
  }
  return out;
}

} // namespace weir::child
