#include "child/state/search_path.h"

#include "common/base/ascii.h"
#include "common/base/utf8.h"

#include <algorithm>
#include <cctype>

namespace weir::child {
namespace {

bool separates_schemas(char c) {
  return c == ',' || is_space(c);
}

// The server cuts a name after 63 bytes, between two characters.
void truncate_schema(std::string& name) {
  name.resize(utf8_prefix(name, 63).size());
}

} // namespace

std::vector<std::string> split_path(std::string_view text, const std::string& user) {
  std::vector<std::string> schemas;
  std::size_t i = 0;
  while (i < text.size()) {
    while (i < text.size() && separates_schemas(text[i])) ++i;
    if (i == text.size()) break;
    std::string name;
    if (text[i] == '"') {
      for (++i; i < text.size(); ++i) {
        if (text[i] == '"' && i + 1 < text.size() && text[i + 1] == '"') {
          name += text[i++];
        } else if (text[i] == '"') {
          break;
        } else {
          name += text[i];
        }
      }
      ++i;
    } else {
      while (i < text.size() && !separates_schemas(text[i])) name += lower(text[i++]);
    }
    truncate_schema(name);
    schemas.push_back(name == "$user" ? user : name);
  }
  return schemas;
}

std::optional<std::vector<std::string>> path_of_literal(std::string_view literal,
                                                        const std::string& user) {
  if (!std::ranges::all_of(literal, [](char c) { return c >= ' ' && c <= '~'; }))
    return std::nullopt;
  char previous = ' ';
  bool quoted = false;
  for (const char c : literal) {
    quoted ^= c == '"';
    const bool plain = std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                       std::string_view("_$-, \"").find(c) != std::string_view::npos;
    if (!quoted && !plain) return std::nullopt;
    // The server takes a quote inside a word as a part of the name.
    const bool in_word = !separates_schemas(previous) && previous != '"';
    if (c == '"' && quoted && in_word) return std::nullopt;
    previous = c;
  }
  if (quoted) return std::nullopt;
  return split_path(literal, user);
}

} // namespace weir::child
