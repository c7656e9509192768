#include "parser/setting_names.h"

#include <algorithm>

#include "common/base/ascii.h"
#include "parser/lexical.h"

namespace weir::parser {
namespace {

// A dollar sign is more likely to be a quote.
bool is_setting_character(char c) {
  return (is_word_part(c) && c != '$') || c == '.';
}

struct SettingName {
  std::string name;
  bool is_local = false;  // it follows LOCAL
  bool is_quoted = false; // it begins a string
  std::string_view rest;
};

// `text` follows a keyword, and is in lower case.
SettingName read_setting_name(std::string_view text) {
  constexpr std::string_view kFillers = " \t\r\n('\"\\";
  constexpr int kMaxWords = 3;
  SettingName result;
  for (int words = 0; words < kMaxWords; ++words) {
    const std::size_t start = std::min(text.find_first_not_of(kFillers), text.size());
    result.is_quoted = start > 0 && text[start - 1] == '\'';
    text.remove_prefix(start);
    result.name.clear();
    for (; !text.empty() && (is_setting_character(text[0]) || text[0] == '"');
         text.remove_prefix(1)) {
      if (text[0] != '"') result.name += text[0];
    }
    result.is_local |= result.name == "local";
    if (result.name != "local" && result.name != "session" && result.name != "e") break;
  }
  result.rest = text;
  return result;
}

// Calls visit(word, the character before it, the text after it).
template <typename Visit> void for_each_plain_word(std::string_view text, Visit visit) {
  for (std::size_t start = 0, end = 0; start < text.size(); start = end + 1) {
    for (end = start; end < text.size() && is_setting_character(text[end]);) ++end;
    std::string_view word = text.substr(start, end - start);
    word.remove_prefix(word.rfind('.') + 1); // a schema
    if (!word.empty()) visit(word, start > 0 ? text[start - 1] : ' ', text.substr(end));
  }
}

} // namespace

bool is_custom_setting_name(std::string_view text) {
  constexpr std::size_t kMaxBytes = 128;
  if (text.size() > kMaxBytes || text.find('.') == std::string_view::npos) return false;
  return is_word_start(text.front()) && !text.ends_with('.') &&
         std::ranges::all_of(text, [](char c) { return is_word_part(c) || c == '.'; });
}

std::vector<std::string> named_settings(std::string_view text) {
  std::vector<std::string> names;
  if (text.find('.') == std::string_view::npos) return names;
  for_each_plain_word(lower(text), [&](std::string_view word, char, std::string_view rest) {
    if (word != "set" && word != "show" && word != "set_config" && word != "current_setting")
      return;
    std::string name = read_setting_name(rest).name;
    if (is_custom_setting_name(name) && is_ascii(name)) names.push_back(std::move(name));
  });
  return names;
}

} // namespace weir::parser
