#include "parser/signal_call.h"

#include "common/base/number.h"
#include "parser/lexical.h"

namespace weir::parser {
namespace {

class SignalCallReader : TokenReader {
public:
  explicit SignalCallReader(std::string_view text) : TokenReader(text) {}

  void skip_statement() {
    while (!at_statement_end()) next();
    next();
  }

  std::optional<SignalCall> read() {
    if (!take("select") || (take("*") && !take("from"))) return std::nullopt;
    if (take("pg_catalog") && !take(".")) return std::nullopt;
    const bool terminates = take("pg_terminate_backend");
    if (!terminates && !take("pg_cancel_backend")) return std::nullopt;
    call_.signal = terminates ? Signal::Terminate : Signal::Cancel;
    if (!take("(") || !read_id(0) || !is_integer_) return std::nullopt;
    if (terminates && take(",") && !take(TokenKind::Number) && !take(TokenKind::Parameter))
      return std::nullopt;
    if (!take(")")) return std::nullopt;
    // Without AS, these two words are operators and not an alias.
    if (!take("as") && (take("isnull") || take("notnull"))) return std::nullopt;
    if (!take(TokenKind::Word)) take(TokenKind::Name);
    return at_statement_end() ? std::optional(call_) : std::nullopt;
  }

private:
  using TokenReader::take;
  // Also the word in double quotes.
  bool take(std::string_view word) {
    const std::string_view text = token().text;
    const bool is_quoted_word = text.starts_with('"') && text.substr(1, text.size() - 2) == word;
    return is_quoted_word ? take(TokenKind::Name) : TokenReader::take(word);
  }

  bool read_id(int depth) {
    constexpr int kMaxDepth = 8;
    if (depth > kMaxDepth) return false;
    bool valid = false;
    if (take("(")) {
      valid = read_id(depth + 1) && take(")");
    } else if (take("cast")) {
      valid = take("(") && read_id(depth + 1) && take("as") && read_type() && take(")");
    } else {
      valid = read_value();
    }
    while (valid && take(":")) valid = take(":") && read_type();
    return valid;
  }

  bool read_value() {
    std::string_view digits = token().text;
    const bool bound = token().kind == TokenKind::Parameter;
    if (bound) digits.remove_prefix(1);
    if (token().kind == TokenKind::String && digits.starts_with('\''))
      digits = digits.substr(1, digits.size() - 2);
    const auto number = read_process_id(digits);
    if (!number) return false;
    (bound ? call_.parameter : call_.pid) = *number;
    next();
    return true;
  }

  bool read_type() {
    if (take("pg_catalog") && !take(".")) return false;
    call_.cast = true;
    is_integer_ = take("int") || take("int4") || take("integer");
    return is_integer_ || take("bigint") || take("int8") || take("numeric") || take("text") ||
           take("varchar");
  }

  SignalCall call_;
  bool is_integer_ = true; // otherwise the server finds no such function
};

} // namespace

std::optional<SignalCall> read_signal_call(std::string_view text, std::size_t skipped) {
  SignalCallReader reader(text);
  for (; skipped > 0; --skipped) reader.skip_statement();
  return reader.read();
}

std::optional<std::int32_t> read_process_id(std::string_view digits) {
  return number_between(digits, 1, INT32_MAX);
}

} // namespace weir::parser
