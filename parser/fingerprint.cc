#include "parser/fingerprint.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <utility>

#include "common/base/ascii.h"
#include "parser/hints.h"
#include "parser/lexical.h"
#include "parser/names.h"

namespace weir::parser {
namespace {

constexpr unsigned char kMark = 1; // in front of a hint
constexpr std::size_t kMarkLength = 4;

enum Class : std::uint8_t {
  kOther,
  kWord,
  kDigit,
  kPoint,
  kQuote,
  kName,
  kDollar,
  kDashOrSlash,
  kOdd
};

constexpr std::array<std::uint8_t, 256> classes() {
  std::array<std::uint8_t, 256> table{};
  for (std::size_t c = 0; c < 256; ++c) {
    table[c] = is_word_start(static_cast<char>(c)) ? kWord
               : is_digit(static_cast<char>(c))    ? kDigit
                                                   : kOther;
  }
  table[kMark] = kOdd;
  table['.'] = kPoint;
  table['\''] = kQuote;
  table['"'] = kName;
  table['$'] = kDollar;
  table['-'] = table['/'] = kDashOrSlash;
  return table;
}

constexpr std::array<std::uint8_t, 256> kClasses = classes();

Class class_of(char c) {
  return static_cast<Class>(kClasses[static_cast<unsigned char>(c)]);
}

// Like std::find_if(), but 16 bytes at a time. `test` takes a byte, or a vector of them.
template <typename Test> const char* find_byte(const char* at, const char* end, Test test) {
  using Block = unsigned char __attribute__((vector_size(16)));
  constexpr bool kFirstByteIsLowest = std::endian::native == std::endian::little;
  for (; kFirstByteIsLowest && end - at >= std::ptrdiff_t{sizeof(Block)}; at += sizeof(Block)) {
    Block block;
    std::memcpy(&block, at, sizeof block);
    const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(test(block));
    if (halves[0] != 0) return at + (static_cast<unsigned>(std::countr_zero(halves[0])) / 8);
    if (halves[1] != 0) return at + 8 + (static_cast<unsigned>(std::countr_zero(halves[1])) / 8);
  }
  while (at != end && !test(static_cast<unsigned char>(*at))) ++at;
  return at;
}

// The first byte that is neither kOther nor kWord. Most of a statement passes through here.
const char* end_of_ordinary(const char* at, const char* end) {
  return find_byte(at, end, [](auto c) {
    // In ASCII, the dash, the point, the slash and the digits follow each other.
    return (c >= '-' && c <= '9') || c == '\'' || c == '"' || c == '$' || c == kMark;
  });
}

// The grammar asks in places for a number that fits an int: those and all others have a placeholder
// each.
constexpr std::string_view kInteger = "0";
constexpr std::string_view kNumber = "9";

std::string_view without_last_spaces(std::string_view text) {
  while (!text.empty() && is_space(text.back())) text.remove_suffix(1);
  return text;
}

bool fits_int(const char* from, const char* to) {
  while (from != to && *from == '0') ++from;
  constexpr char kLargest[] = "2147483647";
  constexpr std::ptrdiff_t kDigits = sizeof kLargest - 1;
  return to - from < kDigits || (to - from == kDigits && std::memcmp(from, kLargest, kDigits) <= 0);
}

// Copies the text between its literals and comments. Each step is at a byte of its class, moves on,
// and is false where the text is odd. No piece grows, so OUT needs the room of the text and of the
// mark.
class Copier {
public:
  Copier(std::string_view text, char* out)
      : at_(text.data()), begin_(at_), end_(at_ + text.size()), out_(out) {}

  // A comment before the statement may be a hint, and that is all it can be.
  void lead() {
    if (at_ == end_ || (!is_space(*at_) && *at_ != '/' && *at_ != '-')) return;
    const Lead lead = read_lead({at_, static_cast<std::size_t>(end_ - at_)});
    at_ += lead.length;
    begin_ = copied_ = at_;
    if (lead.hint.kind == Hint::Kind::None) return;
    *out_++ = static_cast<char>(kMark);
    *out_++ = static_cast<char>('a' + static_cast<int>(lead.hint.kind));
    *out_++ = static_cast<char>(' ' + (lead.hint.node + 1) / 64);
    *out_++ = static_cast<char>(' ' + (lead.hint.node + 1) % 64);
  }

  bool run() {
    while (at_ != end_) {
      if (!step()) return false;
    }
    if (found_) copy();
    return found_;
  }

  char* out() const { return out_; }

private:
  void copy() { out_ = std::copy(std::exchange(copied_, at_), at_, out_); }
  // In place of what was read since copy().
  void replace_with(std::string_view placeholder) {
    for (const char c : placeholder) *out_++ = c;
    copied_ = at_;
  }

  bool step() {
    switch (class_of(*at_)) {
    case kOther:
    case kWord: return words();
    case kDigit: return number(false);
    case kPoint: return ++at_ == end_ || class_of(*at_) != kDigit || number(true);
    case kQuote: return string();
    case kName: return name();
    case kDollar: return parameter();
    case kDashOrSlash: return operator_or_comment();
    case kOdd: break;
    }
    return false;
  }

  // Words, blanks and operators, up to the next byte that may start something else.
  bool words() {
    const char* at = at_;
    bool in_word = false;
    do {
      at = end_of_ordinary(at, end_);
      in_word = is_word_part(at[-1]);
      while (in_word && at != end_ && is_word_part(*at)) ++at;
    } while (at != end_ && class_of(*at) <= kWord);
    at_ = at;
    // E'', B'', X'', N'' or a typed literal glued on.
    return !in_word || at == end_ || *at != '\'';
  }

  std::string_view written() const { return without_last_spaces({out_begin_, out_}); }

  // FLOAT(24) and FLOAT(25) are different types.
  bool is_float_precision() const {
    constexpr std::string_view kFloat = "float";
    std::string_view before = written();
    if (!before.ends_with('(')) return false;
    before = without_last_spaces(before.substr(0, before.size() - 1));
    return before.size() >= kFloat.size() &&
           is_same_word(before.substr(before.size() - kFloat.size()), kFloat);
  }

  // AFTER_POINT: a point stands in front and belongs to it, so that it has no other.
  bool number(bool after_point) {
    copy();
    if (is_float_precision()) return false;
    const char* start = at_;
    bool integer = !after_point;
    digits();
    const char* digits_end = at_;
    if (!after_point && at_ != end_ && *at_ == '.') {
      integer = false;
      if (++at_ != end_ && *at_ == '.') return false;
      digits();
    }
    if (at_ != end_ && (*at_ == 'e' || *at_ == 'E')) {
      integer = false;
      ++at_;
      if (at_ != end_ && (*at_ == '+' || *at_ == '-')) ++at_;
      if (at_ == end_ || class_of(*at_) != kDigit) return false;
      digits();
    }
    if (at_ != end_ && (class_of(*at_) == kWord || *at_ == '$')) return false;
    replace_with(integer && fits_int(start, digits_end) ? kInteger : kNumber);
    found_ = true;
    return true;
  }

  bool string() {
    copy();
    // A string behind a string continues it (across lines); U& in front gives backslashes a
    // meaning.
    if (written().ends_with('\'') || unicode_prefix()) return false;
    const char* start = ++at_;
    std::size_t doubled = 0;
    while (true) {
      at_ = static_cast<const char*>(std::memchr(at_, '\'', static_cast<std::size_t>(end_ - at_)));
      if (at_ == nullptr) return false;
      ++at_;
      if (at_ == end_ || *at_ != '\'') break;
      ++at_;
      ++doubled;
    }
    const std::string_view literal(start, static_cast<std::size_t>(at_ - 1 - start));
    if (has_date_word(literal, doubled) || contains_temp(literal)) return false;
    replace_with("''");
    found_ = true;
    return true;
  }

  bool name() {
    if (unicode_prefix()) return false;
    const char* const quote = find_byte(at_ + 1, end_, [](auto c) { return c == '"'; });
    if (quote == end_) return false;
    at_ = quote + 1;
    return true;
  }

  // $1; everything else with a dollar is a dollar quote.
  bool parameter() {
    if (++at_ == end_ || class_of(*at_) != kDigit) return false;
    digits();
    return true;
  }

  bool operator_or_comment() {
    const std::size_t rest = static_cast<std::size_t>(end_ - at_);
    if (rest > 1 && ((*at_ == '-' && at_[1] == '-') || (*at_ == '/' && at_[1] == '*'))) {
      bool closed = false;
      const std::string_view comment(at_, comment_length({at_, rest}, closed));
      copy();
      at_ += comment.size();
      replace_with(" ");
      // Before a later statement of the text a hint counts.
      return closed && read_lead(comment).hint.kind == Hint::Kind::None;
    }
    ++at_;
    return true;
  }

  void digits() {
    while (at_ != end_ && class_of(*at_) == kDigit) ++at_;
  }
  bool unicode_prefix() const {
    return at_ - begin_ >= 2 && at_[-1] == '&' && (at_[-2] == 'U' || at_[-2] == 'u');
  }

  const char* at_;
  const char* begin_;
  const char* end_;
  const char* copied_ = at_; // the text before it has been copied or replaced
  char* out_;
  const char* out_begin_ = out_;
  bool found_ = false;
};

} // namespace

[[gnu::flatten]] std::string_view skeleton(std::string_view text, std::string& buffer) {
  if (text.find('\0') != std::string_view::npos)
    return {}; // no text of the protocol; what looks at it with C strings sees its beginning only
  if (buffer.size() < text.size() + kMarkLength) buffer.resize(text.size() + kMarkLength);
  Copier copier(text, buffer.data());
  copier.lead();
  if (!copier.run()) return {};
  return {buffer.data(), static_cast<std::size_t>(copier.out() - buffer.data())};
}

} // namespace weir::parser
