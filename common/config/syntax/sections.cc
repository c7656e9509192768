#include "common/config/syntax/sections.h"

#include <algorithm>
#include <string_view>

#include "common/base/text.h"

namespace weir::config {
namespace {

bool pairs(std::string_view text, std::vector<std::pair<std::string, std::string>>& out) {
  std::size_t i = 0;
  const auto blank = [](char c) { return c == ' ' || c == '\t'; };
  // A line that was copied from a web page may have no-break spaces.
  const auto at_no_break = [&] { return text.substr(i).starts_with("\xc2\xa0"); };
  const auto skip = [&] {
    while (i < text.size() && (blank(text[i]) || at_no_break())) i += at_no_break() ? 2U : 1U;
  };
  for (skip(); i < text.size(); skip()) {
    const std::size_t equals = text.find('=', i);
    if (equals == std::string_view::npos) return false;
    std::string_view key = text.substr(i, equals - i);
    while (!key.empty() && blank(key.back())) key.remove_suffix(1);
    if (key.empty() || key.find_first_of(" \t'") != std::string_view::npos) return false;
    i = equals + 1;
    skip();
    std::string value;
    if (i < text.size() && text[i] == '\'') {
      std::string_view rest = text.substr(i);
      auto unquoted = take_quoted(rest, '\'');
      if (!unquoted) return false;
      value = *std::move(unquoted);
      i = text.size() - rest.size();
    } else {
      while (i < text.size() && !blank(text[i]) && !at_no_break()) value += text[i++];
      if (value.empty()) return false;
    }
    out.emplace_back(key, std::move(value));
  }
  return true;
}

} // namespace

Status check_section(std::string_view name) {
  if (std::ranges::count(section_names(), name) > 0) return {};
  if (name == "pgbouncer")
    return invalid_setting(
        "[pgbouncer] belongs in a pgbouncer.ini; in this file, write the parameters above the sections");
  return invalid_setting(
      "unknown section [" + std::string(name) +
      "]; valid sections are [databases], [users], [pools], [tenants] and [peers]");
}

Result<SettingPairs> parse_section_entry(const std::string& name, std::string_view text) {
  SettingPairs settings;
  if (pairs(text, settings)) return settings;
  return invalid_setting(
      "syntax error in the settings of \"" + name +
      "\": expected key=value pairs separated by spaces. A parameter must stand above the sections");
}

} // namespace weir::config
