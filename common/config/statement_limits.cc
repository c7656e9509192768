#include "common/config/statement_limits.h"

#include <fmt/format.h>

#include "common/base/number.h"
#include "common/base/utf8.h"

namespace weir::config {
namespace {

std::unexpected<Error> invalid_part(std::string_view what, std::string_view text,
                                    std::string_view expected) {
  constexpr std::size_t kLongestShown = 40;
  return invalid_setting(fmt::format("invalid {} \"{}\": expected {}", what,
                                     valid_utf8(text.substr(0, kLongestShown)), expected));
}

} // namespace

Result<std::uint64_t> parse_fingerprint(std::string_view text) {
  constexpr std::size_t kDigits = 16;
  constexpr int kHexadecimal = 16;
  const std::uint64_t fingerprint = parse_number<std::uint64_t>(text, kHexadecimal).value_or(0);
  if (text.size() == kDigits && fingerprint != 0) return fingerprint;
  return invalid_part("fingerprint", text,
                      "16 hexadecimal digits, as in SHOW ACTIVITY and SHOW STATEMENTS");
}

Result<std::int32_t> parse_call_limit(std::string_view text) {
  constexpr std::int32_t kMost = 1'000'000;
  if (const auto calls = number_between(text, 0, kMost)) return *calls;
  return invalid_part("limit", text, fmt::format("a number from 0 to {}", kMost));
}

Result<StatementLimit> parse_statement_limit(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return invalid_part("entry", text, "fingerprint:number");
  const Result<std::uint64_t> fingerprint = parse_fingerprint(text.substr(0, colon));
  if (!fingerprint) return fail(fingerprint.error());
  return parse_call_limit(text.substr(colon + 1)).transform([&](std::int32_t calls) {
    return StatementLimit{*fingerprint, calls};
  });
}

} // namespace weir::config
