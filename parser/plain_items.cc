#include "parser/plain_items.h"

#include <algorithm>
#include <cstring>

#include "common/base/ascii.h"
#include "parser/lexical.h"

namespace weir::parser {
namespace {

constexpr std::size_t kMaxKnown = 32;
constexpr std::size_t kMaxKnownLength = 200;

bool ends_value(char c) {
  return c == ',' || c == ')';
}

bool take_name(TokenReader& reader) {
  do {
    if (!reader.take(TokenKind::Word) && !reader.take(TokenKind::Name)) return false;
  } while (reader.take("."));
  return true;
}

// No other word may follow the name: it could begin another clause.
bool take_type(TokenReader& reader) {
  if (!take_name(reader)) return false;
  if (!reader.take("precision")) reader.take("varying");
  if (reader.take("(")) {
    do {
      if (!reader.take(TokenKind::Number)) return false;
    } while (reader.take(","));
    if (!reader.take(")")) return false;
  }
  const bool has_zone = reader.take("with") || reader.take("without");
  if (has_zone && (!reader.take("time") || !reader.take("zone"))) return false;
  return !reader.take("[") || reader.take("]");
}

bool take_named_part(TokenReader& reader, char first) {
  if (first == ':') return reader.take(":") && reader.take(":") && take_type(reader);
  if (first == ' ') return reader.take("as") && take_type(reader) && reader.take(")");
  return reader.take("current_timestamp") ||
         (take_name(reader) && reader.take("(") && reader.take(")"));
}

// The "::type", " AS type)" or call with which `text` begins, if that ends a value and has neither
// comments nor needless blanks. Otherwise empty.
[[gnu::noinline]] std::string_view named_part(std::string_view text) {
  text = text.substr(0, kMaxKnownLength);
  if (text.empty()) return {};
  // A call with arguments is rejected in every row, so that must be cheap.
  const std::string_view after_word(std::ranges::find_if_not(text, is_word_part), text.end());
  if (after_word.starts_with('(') && !after_word.starts_with("()")) return {};
  TokenReader reader(text);
  if (!take_named_part(reader, text.front())) return {};
  const Token& next = reader.token();
  if (next.kind != TokenKind::Symbol || !ends_value(next.text.front())) return {};
  const std::string_view part(text.data(), next.text.data());
  const auto is_usual = [](char c) {
    return is_word_part(c) || std::string_view(" :.,\"()[]").find(c) != std::string_view::npos;
  };
  const bool is_tidy = std::ranges::all_of(part, is_usual) && part.find("  ") == part.npos;
  return is_tidy ? part : std::string_view();
}

} // namespace

// Each step moves past what it is named after. If it returns false, the position is of no use.
template <bool kLearns> class PlainItems::Reader {
public:
  Reader(std::string_view text, std::vector<std::string>& known, Blanks blanks)
      : at_(text.data()), end_(at_ + text.size()), known_(known), blanks_(blanks) {}

  const char* position() const { return at_; }

  bool item() {
    blanks();
    if (!take('(')) return value() && separator(',');
    while (true) {
      blanks();
      if (!value()) return false;
      if (take(')')) return separator(',');
      if (!separator(',')) return separator(')') && separator(',');
    }
  }

private:
  char peek() const { return at_ != end_ ? *at_ : '\0'; }
  std::string_view rest() const { return {at_, end_}; }
  bool take(char c) {
    if (at_ == end_ || *at_ != c) return false;
    ++at_;
    return true;
  }
  // `word` has only lower-case letters. The caller checks that it ends there.
  template <std::size_t kSize> bool take_word(const char (&word)[kSize]) {
    constexpr std::size_t kLength = kSize - 1;
    if (rest().size() < kLength) return false;
    std::uint64_t found = 0;
    std::uint64_t wanted = 0;
    std::uint64_t case_bits = 0;
    static_assert(kLength <= sizeof found);
    std::memcpy(&found, at_, kLength);
    std::memcpy(&wanted, word, kLength);
    std::memset(&case_bits, 'a' - 'A', kLength);
    if ((found | case_bits) != wanted) return false;
    at_ += kLength;
    return true;
  }

  void blanks() {
    if (!take(' ')) take('\n');
    if (peek() > ' ' || blanks_ == Blanks::Single) return;
    while (is_space(peek())) ++at_;
  }
  bool separator(char c) {
    if (take(c)) return true;
    if (peek() > ' ') return false;
    const char* const start = at_;
    blanks();
    if (take(c)) return true;
    at_ = start;
    return false;
  }

  bool value() {
    const char first = peek();
    if (is_digit(first)) return number() && optional_cast();
    if (take('\'')) return string(false) && optional_cast();
    // A cast binds tighter than the sign, which is then an operator.
    if (take('-')) return number() && (peek() != ':' || (named() && has_operator("-")));
    const char* const start = at_;
    if (literal()) return optional_cast();
    at_ = start;
    if (take_word("cast") && take('(')) return literal() && peek() == ' ' && named();
    at_ = start;
    return is_word_start(first) && named();
  }

  bool optional_cast() { return peek() != ':' || named(); }

  bool literal() {
    if (is_digit(peek()) || take('-')) return number();
    if (take('\'')) return string(false);
    if (take('$')) return digits();
    if (take_word("null") || take_word("default") || take_word("true") || take_word("false"))
      return !is_word_part(peek());
    return (take('E') || take('e')) && take('\'') && string(true);
  }

  bool digits() {
    const char* const start = at_;
    while (at_ != end_ && is_digit(*at_)) ++at_;
    return at_ != start;
  }

  bool number() {
    if (!digits()) return false;
    if (ends_value(peek())) return true;
    if (take('.')) digits();
    if (!take('e') && !take('E')) return true;
    // StreamLexer reports the sign of an exponent as an operator.
    if (take('-')) return has_operator("-") && digits();
    return (!take('+') || has_operator("+")) && digits();
  }

  // After the opening quote.
  bool string(bool has_escapes) {
    while (true) {
      const char* const from = at_;
      const auto* quote = static_cast<const char*>(std::memchr(from, '\'', rest().size()));
      if (quote == nullptr) return false;
      at_ = quote + 1;
      const char* backslashes = quote;
      while (has_escapes && backslashes != from && backslashes[-1] == '\\') --backslashes;
      if ((quote - backslashes) % 2 == 0 && !take('\'')) return true;
    }
  }

  // A cast or a call. Rows have them in the same order, so the search goes on from the last one.
  bool named() {
    for (std::size_t left = known_.size(); left > 0; --left) {
      if (next_ >= known_.size()) next_ = 0;
      const std::string& one = known_[next_++];
      const bool ends_there = one.size() < rest().size() && ends_value(at_[one.size()]);
      if (!ends_there || std::memcmp(at_, one.data(), one.size()) != 0) continue;
      at_ += one.size();
      return true;
    }
    const std::string_view part = kLearns ? named_part(rest()) : std::string_view();
    at_ += part.size();
    return !part.empty() && add(part);
  }

  bool has_operator(std::string_view name) {
    return std::ranges::find(known_, name) != known_.end() || add(name);
  }
  bool add(std::string_view text) {
    if (!kLearns || known_.size() == kMaxKnown) return false;
    known_.emplace_back(text);
    return true;
  }

  const char* at_;
  const char* end_;
  std::vector<std::string>& known_;
  Blanks blanks_;
  std::size_t next_ = 0; // in known_
};

// Both are flattened, so that the reader's position stays in a register.
[[gnu::flatten]] std::size_t PlainItems::learn(std::string_view text) {
  const std::size_t known = known_.size();
  Reader<true> reader(text, known_, Blanks::Any);
  if (reader.item()) return static_cast<std::size_t>(reader.position() - text.data());
  // The values of this row will be offered as items, and those with new names must not be dropped.
  known_.resize(known);
  return 0;
}

[[gnu::flatten]] std::size_t PlainItems::known_length(std::string_view text, Blanks blanks) {
  Reader<false> reader(text, known_, blanks);
  const char* end = text.data();
  while (reader.item()) end = reader.position();
  return static_cast<std::size_t>(end - text.data());
}

} // namespace weir::parser
