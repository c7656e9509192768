// Trims, splits and encodes text. The views that these functions return point into their argument.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ascii.h"

namespace weir {

inline std::string_view skip_spaces(std::string_view text) {
  while (!text.empty() && is_space(text.front())) text.remove_prefix(1);
  return text;
}

inline std::string_view trim_spaces(std::string_view text) {
  while (!text.empty() && is_space(text.back())) text.remove_suffix(1);
  return skip_spaces(text);
}

// Removes the first field and its separator from `text`. The last field needs no separator.
inline std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

// Empty fields count, so there is always one more field than there are separators.
inline std::vector<std::string_view> split_fields(std::string_view text, char separator) {
  std::vector<std::string_view> fields;
  while (text.find(separator) != std::string_view::npos)
    fields.push_back(take_until(text, separator));
  fields.push_back(text);
  return fields;
}

// Removes a quoted string, in which a doubled quote stands for one, from the start of `text`.
// If there is no complete one, `text` does not change.
inline std::optional<std::string> take_quoted(std::string_view& text, char quote) {
  if (!text.starts_with(quote)) return std::nullopt;
  std::string out;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] != quote) {
      out += text[i];
    } else if (i + 1 < text.size() && text[i + 1] == quote) {
      out += text[i++];
    } else {
      text.remove_prefix(i + 1);
      return out;
    }
  }
  return std::nullopt;
}

// Replaces every `from`, which must not be empty. What was put in is not searched again.
inline std::string with_replaced(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = text.find(from); at != text.npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

inline std::string to_hex(std::string_view bytes) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::string hex;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    hex += {kHexDigits[byte / 16U], kHexDigits[byte % 16U]};
  }
  return hex;
}

} // namespace weir
