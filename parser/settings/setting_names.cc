#include "parser/settings/setting_names.h"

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
template <typename Visit> void for_each_plain_word(std::string_view text, const Visit& visit) {
  for (std::size_t start = 0, end = 0; start < text.size(); start = end + 1) {
    for (end = start; end < text.size() && is_setting_character(text[end]);) ++end;
    std::string_view word = text.substr(start, end - start);
    word.remove_prefix(word.rfind('.') + 1); // a schema
    if (!word.empty()) visit(word, start > 0 ? text[start - 1] : ' ', text.substr(end));
  }
}

// `text` follows the parenthesis. Empty unless the argument is a quoted name or a parameter.
std::string_view read_first_argument(std::string_view text) {
  const auto take_while = [&text](auto accepts) {
    const std::string_view taken(text.begin(), std::ranges::find_if_not(text, accepts));
    text.remove_prefix(taken.size());
    return taken;
  };
  const auto is_quote = [](char c) { return c == '\'' || c == '$'; };
  take_while(is_space);
  const bool is_parameter = text.size() > 1 && text[0] == '$' && is_digit(text[1]);
  const std::string_view quote = is_parameter ? "" : take_while(is_quote);
  const std::string_view name = take_while(is_parameter ? is_word_part : is_setting_character);
  if (!is_parameter && (quote.empty() || take_while(is_quote) != quote)) return {};
  if (text.starts_with("::")) take_while([](char c) { return c == ':' || is_word_part(c); });
  take_while(is_space);
  return text.starts_with(',') || text.starts_with(')') ? name : std::string_view();
}

void add_quoted_set(std::string_view rest, bool may_be_clause, CodeEffects& code) {
  const SettingName set = read_setting_name(rest);
  const bool is_custom = set.name.find('.') != std::string::npos;
  if (may_be_clause && !is_custom && !set.is_local) return;
  code.add(Effect::NeedsPrimary, Effect::ChangesTransaction, Effect::SetsParameter);
  if (set.is_local) return;
  const bool is_whole =
      !set.name.empty() && !set.name.ends_with('.') && set.rest.find_first_of(" \t\r\n=") == 0;
  is_whole ? code.add_parameter(set.name) : code.add_computed_name(Effect::SetsUnknownName);
}

void add_quoted_set_config(std::string_view rest, CodeEffects& code) {
  constexpr std::size_t kMaxStatement = 300;
  std::string_view statement = rest.substr(0, kMaxStatement);
  statement = statement.substr(0, statement.find(';'));
  const auto has = [&](std::string_view word) { return statement.find(word) != std::string::npos; };
  code.add(Effect::NeedsPrimary, Effect::ChangesTransaction, Effect::SetsParameter);
  if (has("true") && !has("false")) return;
  const SettingName call = read_setting_name(rest);
  const std::size_t next = call.rest.find_first_not_of("'\\ ");
  const bool is_whole = call.is_quoted && next != std::string::npos && call.rest[next] == ',';
  if (is_whole) return code.add_parameter(call.name);
  // Extensions such as pg_partman pass this name to format().
  has("'search_path'") ? code.add_parameter("search_path")
                       : code.add_computed_name(Effect::SetsUnknownName);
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

std::vector<std::string> passed_names(std::string_view text, std::string_view function) {
  std::vector<std::string> names;
  for_each_plain_word(lower(text), [&, wanted = lower(function)](std::string_view word, char,
                                                                 std::string_view rest) {
    const std::size_t next = word == wanted ? rest.find_first_not_of("\" \t\r\n") : rest.npos;
    if (next != rest.npos && rest[next] == '(')
      names.emplace_back(read_first_argument(rest.substr(next + 1)));
  });
  if (std::ranges::any_of(names, &std::string::empty)) names.clear();
  return names;
}

CodeEffects settings_in_strings(std::string_view code) {
  const std::string text = lower(code);
  const bool has_clauses =
      text.find("update ") != std::string::npos || text.find("alter ") != std::string::npos;
  CodeEffects effects;
  for_each_plain_word(text, [&](std::string_view word, char before, std::string_view rest) {
    const bool begins_string = std::string_view("'\"$`").find(before) != std::string::npos;
    if (word == "set" && begins_string && rest.starts_with(' '))
      add_quoted_set(rest, has_clauses, effects);
    if (word == "set_config") add_quoted_set_config(rest, effects);
  });
  return effects;
}

CodeEffects settings_in_sql_strings(std::string_view code) {
  std::string strings;
  Lexer lexer(code);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    if (token.kind == TokenKind::String || token.text == ";") (strings += token.text) += '|';
  }
  return settings_in_strings(strings);
}

} // namespace weir::parser
