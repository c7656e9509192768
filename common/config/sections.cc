#include "common/config/sections.h"

#include <algorithm>
#include <iterator>
#include <string_view>

namespace weir::config {
namespace {

constexpr std::string_view kSections[] = {"databases", "users", "pools", "tenants", "peers"};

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
      for (++i;; ++i) {
        if (i >= text.size()) return false;
        if (text[i] == '\'') {
          if (i + 1 == text.size() || text[i + 1] != '\'') break;
          ++i;
        }
        value += text[i];
      }
      ++i;
    } else {
      while (i < text.size() && !blank(text[i]) && !at_no_break()) value += text[i++];
      if (value.empty()) return false;
    }
    out.emplace_back(key, std::move(value));
  }
  return true;
}

} // namespace

bool is_section(std::string_view name, std::string& message) {
  if (name == "pgbouncer") {
    message =
        "[pgbouncer] belongs in a pgbouncer.ini; in this file, write the parameters above the sections";
    return false;
  }
  if (std::find(std::begin(kSections), std::end(kSections), name) == std::end(kSections)) {
    message = "unknown section [" + std::string(name) +
              "]; valid sections are [databases], [users], [pools], [tenants] and [peers]";
    return false;
  }
  return true;
}

bool add_section_entry(std::map<std::string, SectionEntries>& sections, const ConfEntry& entry,
                       std::string& message) {
  if (!is_section(entry.section, message)) return false;
  std::vector<std::pair<std::string, std::string>> settings;
  if (!pairs(entry.value, settings)) {
    message = "syntax error in the settings of \"" + entry.name +
              "\": expected key=value pairs separated by spaces";
    return false;
  }
  sections[entry.section].insert_or_assign(entry.name, std::move(settings));
  return true;
}

} // namespace weir::config
