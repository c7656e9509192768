// Makes text from clients safe for formats that must be UTF-8, such as JSON and metric labels.
#pragma once

#include <boost/locale/utf.hpp>
#include <string>
#include <string_view>

namespace weir {

// As PostgreSQL's pg_utf8_islegal: the shortest form only, no surrogates, at most U+10FFFF.
inline bool is_valid_utf8(std::string_view text) {
  namespace utf = boost::locale::utf;
  for (const char* at = text.begin(); at != text.end();) {
    if (!utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, text.end()))) return false;
  }
  return true;
}

// At most `size` bytes from the start, cut between two characters.
inline std::string_view utf8_prefix(std::string_view text, std::size_t size) {
  while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80) --size;
  return text.substr(0, size);
}

// Replaces each byte that does not start a valid sequence with U+FFFD.
inline std::string valid_utf8(std::string_view text) {
  namespace utf = boost::locale::utf;
  std::string out;
  for (const char* at = text.begin(); at != text.end();) {
    const char* next = at;
    const bool valid = utf::is_valid_codepoint(utf::utf_traits<char>::decode(next, text.end()));
    out += valid ? std::string_view(at, next) : "\xEF\xBF\xBD";
    at = valid ? next : at + 1;
  }
  return out;
}

} // namespace weir
