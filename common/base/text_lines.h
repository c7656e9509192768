// Lines of text files as editors save them.
#pragma once

#include <string_view>
#include <vector>

#include "common/base/text.h"

namespace weir {

inline std::string_view without_bom(std::string_view text) {
  return text.starts_with("\xEF\xBB\xBF") ? text.substr(3) : text;
}

inline std::string_view without_trailing_blanks(std::string_view text) {
  return text.substr(0, text.find_last_not_of(" \t\r") + 1);
}

// Views into `text`, without LF or CRLF. A byte order mark is dropped from every line, because
// concatenated files have several.
inline std::vector<std::string_view> text_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    std::string_view line = take_until(text, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    lines.push_back(without_bom(line));
  }
  return lines;
}

} // namespace weir
