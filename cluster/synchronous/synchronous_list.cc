#include "cluster/synchronous/synchronous_list.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "common/base/ascii.h"

namespace weir::cluster {

bool SynchronousList::matches(std::string_view name) const {
  if (required == 0) return false;
  return matches_all || name.empty() || lowered().contains(std::string(name));
}

StandbyNames SynchronousList::lowered() const {
  StandbyNames all;
  for (const std::string& name : names) all.insert(lower(name));
  return all;
}

SynchronousList parse_synchronous_list(std::string_view setting) {
  std::vector<std::string> words(1);
  int required = 1;
  bool quoted = false;
  for (std::size_t at = 0; at < setting.size(); ++at) {
    const char c = setting[at];
    if (quoted && setting.substr(at, 2) == "\"\"") {
      words.back() += setting[at++];
    } else if (c == '"') {
      quoted = !quoted;
    } else if (quoted || std::string_view("(), \t\r\n").find(c) == std::string_view::npos) {
      words.back() += c;
    } else if (c == '(') { // the method and the number came before it
      for (const std::string& word : words)
        std::from_chars(word.data(), word.data() + word.size(), required);
      words.assign(1, "");
    } else {
      words.emplace_back();
    }
  }
  std::erase(words, "");
  if (words.empty()) return {};
  const bool matches_all = std::erase(words, "*") > 0;
  return {std::max(required, 1), std::move(words), matches_all};
}

// The spaces inside the parentheses tell it from an operator's list.
std::string list_text(const StandbyNames& names) {
  return names.empty() ? "" : fmt::format("ANY 1 ( \"{}\" )", fmt::join(names, "\", \""));
}

bool is_managed_list(std::string_view setting) {
  const StandbyNames names = parse_synchronous_list(setting).lowered();
  return std::ranges::all_of(names, is_plain_standby_name) && list_text(names) == setting;
}

bool is_plain_standby_name(std::string_view name) {
  constexpr std::size_t kLongest = 63;
  return !name.empty() && name.size() <= kLongest &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-./:") ==
             std::string_view::npos;
}

} // namespace weir::cluster
