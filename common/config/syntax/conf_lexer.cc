#include "common/config/syntax/conf_lexer.h"

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"

namespace weir::config {
namespace {

bool blank(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\f' || c == '\v';
}
bool name_char(char c) {
  return is_letter(c) || is_digit(c) || c == '_' || c == '.' || c == '-' || c == '*';
}

std::string_view skip_blanks(std::string_view line) {
  while (!line.empty() && blank(line.front())) line.remove_prefix(1);
  return line;
}

// Text copied from a web page often has no-break spaces. Within a quoted value they stay.
std::string with_plain_spaces(std::string_view line, bool backslash_escapes) {
  constexpr std::string_view kNoBreakSpace = "\xc2\xa0";
  std::string out;
  for (bool in_quotes = false; !line.empty();) {
    const bool space = !in_quotes && line.starts_with(kNoBreakSpace);
    const bool escape = in_quotes && backslash_escapes && line.front() == '\\';
    if (line.front() == '\'') in_quotes = !in_quotes;
    const std::string_view piece = line.substr(0, space || escape ? 2 : 1);
    out += space ? " " : piece;
    line.remove_prefix(piece.size());
  }
  return out;
}

// A value in single quotes, taken off LINE; false: it does not end.
bool quoted(std::string_view& line, ConfEntry& entry) {
  for (std::size_t i = 1; i < line.size(); ++i) {
    char c = line[i];
    if (c == '\'') {
      if (i + 1 == line.size() || line[i + 1] != '\'') {
        line.remove_prefix(i + 1);
        return true;
      }
      ++i;
    } else if (c == '\\' && i + 1 < line.size()) {
      // Pgpool-II takes a backslash away only before a quote; patterns of functions are full of
      // others.
      c = line[++i];
      if (c != '\'') entry.value += '\\';
      entry.list_value += '\\';
    }
    entry.value += c;
    entry.list_value += c;
  }
  return false;
}

// A bare word, taken off LINE. A number and its unit may be apart.
std::string bare(std::string_view& line) {
  std::size_t stop = 0;
  while (stop < line.size() && !blank(line[stop]) && line[stop] != '#') ++stop;
  std::string value(line.substr(0, stop));
  line.remove_prefix(stop);
  const std::string_view rest = skip_blanks(line);
  if (!value.empty() && is_digit(value.back()) && !rest.empty() && is_letter(rest.front())) {
    std::size_t unit = 0;
    while (unit < rest.size() && is_letter(rest[unit])) ++unit;
    value += rest.substr(0, unit);
    line = rest.substr(unit);
  }
  return value;
}

bool has_only_words(std::string_view rest) {
  return std::ranges::all_of(rest.substr(0, rest.find('#')),
                             [](char c) { return blank(c) || name_char(c); });
}

void parameter_line(std::string_view line, int number, ConfSyntax syntax, ConfText& out) {
  std::size_t end = 0;
  while (end < line.size() && name_char(line[end])) ++end;
  if (end == 0) {
    out.errors.push_back({{}, number, "expected a parameter name, a [section] or a # comment"});
    return;
  }
  ConfEntry entry;
  entry.line = number;
  entry.name = line.substr(0, end);
  line = skip_blanks(line.substr(end));
  if (!line.empty() && line.front() == '=') line = skip_blanks(line.substr(1));
  const auto error = [&](std::string message) {
    out.errors.push_back({{}, number, std::move(message)});
  };
  if (!line.empty() && line.front() == '\'') {
    if (!quoted(line, entry)) return error("unterminated quoted value");
  } else {
    entry.value = entry.list_value = bare(line);
    entry.double_quoted = entry.value.starts_with('"') && entry.value.ends_with('"');
    if (entry.value.empty() && syntax == ConfSyntax::Pgpool)
      out.warnings.push_back(
          {{}, number, entry.name + ": no value is given; using an empty value"});
    else if (entry.value.empty())
      return error("parameter \"" + entry.name + "\" has no value (write '' for an empty one)");
  }
  line = skip_blanks(line);
  const bool has_more = !line.empty() && line.front() != '#';
  if (has_more && syntax == ConfSyntax::Pgpool && has_only_words(line)) {
    out.warnings.push_back({{}, number, entry.name + ": the words after the value are ignored"});
  } else if (has_more) {
    return error("unexpected text after the value of \"" + entry.name +
                 "\" (put a value that contains spaces in single quotes)");
  }
  out.entries.push_back(std::move(entry));
}

// key = rest of the line, as PgBouncer has it.
void section_line(std::string_view line, int number, const std::string& section, ConfText& out) {
  ConfEntry entry;
  entry.section = section;
  entry.line = number;
  if (line.front() == '\'') {
    const std::size_t close = line.find('\'', 1);
    if (close == std::string_view::npos) {
      out.errors.push_back({{}, number, "unterminated quoted name"});
      return;
    }
    entry.name = line.substr(1, close - 1);
    line.remove_prefix(close + 1);
  } else {
    std::size_t end = 0;
    while (end < line.size() && name_char(line[end])) ++end;
    entry.name = line.substr(0, end);
    line.remove_prefix(end);
  }
  line = skip_blanks(line);
  if (entry.name.empty() || line.empty() || line.front() != '=') {
    out.errors.push_back({{}, number, "expected name = settings in section [" + section + "]"});
    return;
  }
  line = skip_blanks(line.substr(1));
  while (!line.empty() && blank(line.back())) line.remove_suffix(1);
  entry.value = line;
  out.entries.push_back(std::move(entry));
}

} // namespace

ConfText lex_conf(std::string_view text, ConfSyntax syntax) {
  // A lone CR ends a line only if no LF does. A tool may have appended one LF to such a file.
  const bool has_lf =
      text.substr(0, text.find_last_not_of('\n')).find('\n') != std::string_view::npos;
  const std::string_view line_ends = has_lf ? "\n" : "\r\n";
  ConfText out;
  std::string section;
  int number = 0;
  while (!text.empty()) {
    const std::size_t end = text.find_first_of(line_ends);
    std::string_view line = text.substr(0, end);
    text = end == std::string_view::npos ? std::string_view() : text.substr(end + 1);
    ++number;
    if (line.find('\0') != std::string_view::npos) {
      out.errors.push_back({{}, number, "the line contains a NUL byte; save the file as UTF-8"});
      continue;
    }
    if (number == 1 && line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);
    const std::string spaced = with_plain_spaces(line, section.empty());
    line = skip_blanks(spaced);
    if (line.empty() || line.front() == '#' || (!section.empty() && line.front() == ';')) continue;
    if (line.front() == '[') {
      const std::size_t close = line.find(']');
      const std::string_view behind =
          close == std::string_view::npos ? line : skip_blanks(line.substr(close + 1));
      if (close == std::string_view::npos || close == 1 ||
          (!behind.empty() && behind.front() != '#')) {
        out.errors.push_back({{}, number, "expected a section name in square brackets"});
        continue;
      }
      section = line.substr(1, close - 1);
      out.sections.push_back({section, number});
      continue;
    }
    if (section.empty()) {
      parameter_line(line, number, syntax, out);
    } else {
      section_line(line, number, section, out);
    }
  }
  return out;
}

} // namespace weir::config
