#include "child/state/search_path.h"

#include "common/base/text.h"
#include "common/base/utf8.h"

#include <algorithm>
#include <cctype>

namespace weir::child {
namespace {

bool separates_schemas(char c) {
  return c == ',' || is_space(c);
}

} // namespace

std::vector<std::string> split_path(std::string_view text, const std::string& user) {
  std::vector<std::string> schemas;
  while (!text.empty()) {
    if (separates_schemas(text.front())) {
      text.remove_prefix(1);
      continue;
    }
    std::optional<std::string> name = take_quoted(text, '"');
    if (!name) {
      name = lower({text.begin(), std::ranges::find_if(text, separates_schemas)});
      text.remove_prefix(name->size());
    }
    // The server cuts a name after 63 bytes, between two characters.
    schemas.emplace_back(*name == "$user" ? user : utf8_prefix(*name, 63));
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
