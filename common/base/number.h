// Reads a text that is exactly one number: no blanks, no plus sign and nothing after it.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace weir {

// Nothing if the number does not fit the type. An integer may have a `base` other than 10.
template <typename Number, typename... Base>
std::optional<Number> parse_number(std::string_view text, Base... base) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base...);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

// Both bounds are allowed.
template <typename Number>
std::optional<Number> number_between(std::string_view text, Number least, Number most) {
  const std::optional<Number> number = parse_number<Number>(text);
  return number && *number >= least && *number <= most ? number : std::nullopt;
}

} // namespace weir
