#include "common/config/syntax/sections.h"

#include <algorithm>
#include <string_view>

#include "common/base/text.h"

namespace weir::config {
namespace {

bool pairs(std::string_view text, SettingPairs& out) {
  // A line that was copied from a web page may have no-break spaces.
  const auto at_no_break = [&] { return text.starts_with("\xc2\xa0"); };
  const auto at_blank = [&] {
    return text.starts_with(' ') || text.starts_with('\t') || at_no_break();
  };
  const auto skip = [&] {
    while (at_blank()) text.remove_prefix(at_no_break() ? 2 : 1);
  };
  for (skip(); !text.empty(); skip()) {
    std::string_view key = take_until(text, '=');
    key = key.substr(0, key.find_last_not_of(" \t") + 1);
    if (key.empty() || key.find_first_of(" \t'") != std::string_view::npos) return false;
    skip();
    if (auto unquoted = take_quoted(text, '\'')) {
      out.emplace_back(key, *std::move(unquoted));
      continue;
    }
    // The = or the value is missing, or its quotes do not end.
    if (text.empty() || text.starts_with('\'')) return false;
    std::string& value = out.emplace_back(key, "").second;
    for (; !text.empty() && !at_blank(); text.remove_prefix(1)) value += text.front();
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
