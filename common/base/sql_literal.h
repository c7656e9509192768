// A text as an SQL literal that reads the same whatever standard_conforming_strings is: E'...'.
// What stands behind a NUL would be cut off by the server, so the literal ends there too.
#pragma once

#include <string>
#include <string_view>

namespace weir {

inline void append_sql_literal(std::string& out, std::string_view text) {
  text = text.substr(0, text.find('\0'));
  out += "E'";
  std::size_t copied = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\'' && text[i] != '\\') continue;
    out += text.substr(copied, i + 1 - copied);
    copied = i; // so it is written twice
  }
  (out += text.substr(copied)) += '\'';
}

inline std::string sql_literal(std::string_view text) {
  std::string out;
  append_sql_literal(out, text);
  return out;
}

// As an SQL identifier, or a field of a password file or of CSV.
inline std::string double_quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) out.append(c == '"' ? 2 : 1, c);
  return out + '"';
}

} // namespace weir
