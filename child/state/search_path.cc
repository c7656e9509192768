#include "child/state/search_path.h"

#include "common/base/ascii.h"

#include <algorithm>
#include <cctype>

namespace weir::child {

std::vector<std::string> split_path(std::string_view text, const std::string& user) {
  std::vector<std::string> schemas;
  std::size_t i = 0;
  while (i < text.size()) {
    while (i < text.size() && (text[i] == ' ' || text[i] == ',')) ++i;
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
      while (i < text.size() && text[i] != ',' && text[i] != ' ') name += text[i++];
    }
    schemas.push_back(name == "$user" ? user : name);
  }
  return schemas;
}

std::optional<std::vector<std::string>> path_of_literal(std::string_view literal,
                                                        const std::string& user) {
  constexpr std::size_t kMaxNameBytes = 63;
  if (!std::ranges::all_of(literal, [](char c) { return c >= ' ' && c <= '~'; }))
    return std::nullopt;
  std::string folded;
  bool quoted = false;
  for (const char c : literal) {
    quoted ^= c == '"';
    const bool plain = std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                       std::string_view("_$-, \"").find(c) != std::string_view::npos;
    if (!quoted && !plain) return std::nullopt;
    // The server takes a quote inside a word as a part of the name.
    const bool in_word =
        !folded.empty() && std::string_view(", \"").find(folded.back()) == std::string_view::npos;
    if (c == '"' && quoted && in_word) return std::nullopt;
    folded += quoted ? c : lower(c);
  }
  std::vector<std::string> path = split_path(folded, user);
  const auto too_long = [](const std::string& name) { return name.size() > kMaxNameBytes; };
  if (quoted || std::ranges::any_of(path, too_long)) return std::nullopt;
  return path;
}

} // namespace weir::child
