#include "common/config/statement_limits.h"

#include <fmt/format.h>

#include <charconv>

#include "common/base/sqlstate.h"
#include "common/base/utf8.h"

namespace weir::config {
namespace {

template <typename Number> bool read_whole(std::string_view text, Number& number, int base) {
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base);
  return error == std::errc() && stop == end;
}

tl::unexpected<Error> invalid_part(std::string_view what, std::string_view text,
                                   std::string_view expected) {
  constexpr std::size_t kLongestShown = 40;
  return fail(make_error(sqlstate::kInvalidParameterValue,
                         fmt::format("invalid {} \"{}\": expected {}", what,
                                     valid_utf8(text.substr(0, kLongestShown)), expected)));
}

} // namespace

Result<std::uint64_t> parse_fingerprint(std::string_view text) {
  constexpr std::size_t kDigits = 16;
  constexpr int kHexadecimal = 16;
  std::uint64_t fingerprint = 0;
  if (text.size() == kDigits && read_whole(text, fingerprint, kHexadecimal) && fingerprint != 0)
    return fingerprint;
  return invalid_part("fingerprint", text,
                      "16 hexadecimal digits, as in SHOW ACTIVITY and SHOW STATEMENTS");
}

Result<std::int32_t> parse_call_limit(std::string_view text) {
  constexpr std::int32_t kMost = 1'000'000;
  constexpr int kDecimal = 10;
  std::int32_t calls = 0;
  if (read_whole(text, calls, kDecimal) && calls >= 0 && calls <= kMost) return calls;
  return invalid_part("limit", text, fmt::format("a number from 0 to {}", kMost));
}

Result<StatementLimit> parse_statement_limit(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return invalid_part("entry", text, "fingerprint:number");
  const Result<std::uint64_t> fingerprint = parse_fingerprint(text.substr(0, colon));
  if (!fingerprint) return fail(fingerprint.error());
  return parse_call_limit(text.substr(colon + 1)).map([&](std::int32_t calls) {
    return StatementLimit{*fingerprint, calls};
  });
}

} // namespace weir::config
