#include "common/config/syntax/ini_lexer.h"

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/text_lines.h"

namespace weir::config {
namespace {

using LineKind = IniLine::Kind;

// Text copied from a web page often has no-break spaces.
std::string_view strip_blanks(std::string_view text) {
  constexpr std::string_view kNoBreak = "\xc2\xa0";
  while (text.starts_with(kNoBreak) || (!text.empty() && is_space(text.front())))
    text.remove_prefix(text.starts_with(kNoBreak) ? 2 : 1);
  while (text.ends_with(kNoBreak) || (!text.empty() && is_space(text.back())))
    text.remove_suffix(text.ends_with(kNoBreak) ? 2 : 1);
  return text;
}

IniLine ini_error(std::string message) {
  return {LineKind::Error, 0, {}, std::move(message)};
}

IniLine ini_section(std::string_view line) {
  const std::size_t close = line.find(']');
  const std::string_view name = strip_blanks(line.substr(1, close - 1));
  if (close == line.npos || name.empty()) return ini_error("expected a section name in [ ]");
  const std::string_view rest = strip_blanks(line.substr(close + 1));
  if (!rest.empty() && rest.front() != ';' && rest.front() != '#')
    return ini_error("unexpected text after the section name");
  return {LineKind::Section, 0, lower(name), {}};
}

IniLine ini_setting(std::string_view line) {
  constexpr std::string_view kNameCharacters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.*-";
  // PgBouncer takes single quotes, and its manual describes double quotes.
  const bool has_quotes = line.front() == '\'' || line.front() == '"';
  const std::size_t end =
      has_quotes ? line.find(line.front(), 1) : line.find_first_not_of(kNameCharacters);
  if (end == line.npos) return ini_error("expected name = value");
  const std::string_view name = has_quotes ? line.substr(1, end - 1) : line.substr(0, end);
  const std::string_view rest = strip_blanks(line.substr(has_quotes ? end + 1 : end));
  if (name.empty() || !rest.starts_with('=')) return ini_error("expected name = value");
  return {LineKind::Setting, 0, std::string(name), std::string(strip_blanks(rest.substr(1)))};
}

IniLine ini_line(std::string_view line) {
  constexpr std::string_view kInclude = "%include";
  if (line.find('\0') != line.npos)
    return ini_error("the line contains a NUL byte; save the file as UTF-8");
  if (line.front() == '[') return ini_section(line);
  if (!line.starts_with(kInclude)) return ini_setting(line);
  const std::string_view file = strip_blanks(line.substr(kInclude.size()));
  if (file.empty() || !is_space(line[kInclude.size()]))
    return ini_error("expected a file name after %include");
  return {LineKind::Include, 0, {}, std::string(file)};
}

} // namespace

std::vector<IniLine> lex_ini(std::string_view text) {
  const std::string with_lf =
      with_replaced(with_replaced(std::string(text), "\r\n", "\n"), "\r", "\n");
  std::vector<IniLine> lines;
  int number = 0;
  for (std::string_view line : text_lines(with_lf)) {
    ++number;
    line = strip_blanks(line);
    if (line.empty() || line.front() == ';' || line.front() == '#') continue;
    lines.push_back(ini_line(line));
    lines.back().number = number;
  }
  return lines;
}

bool has_pgbouncer_section(std::string_view text) {
  return std::ranges::any_of(lex_ini(text), [](const IniLine& line) {
    return line.kind == LineKind::Section && line.name == "pgbouncer";
  });
}

} // namespace weir::config
