// Breaks a paragraph into lines for a terminal or a comment.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace weir {

// Each line begins with `prefix`, ends with a line feed, and has at most `width` bytes of `text`.
// Lines break at spaces; from a word that is too long on, the rest stays on one line.
inline std::string wrap_text(std::string_view text, std::string_view prefix, std::size_t width) {
  std::string lines;
  while (!text.empty()) {
    std::size_t end = text.size() > width ? text.rfind(' ', width) : text.size();
    if (end == std::string_view::npos || end == 0) end = text.size();
    lines.append(prefix).append(text.substr(0, end)).push_back('\n');
    text.remove_prefix(std::min(text.size(), end + 1));
  }
  return lines;
}

} // namespace weir
