#include "common/config/syntax/conf_lexer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir::config {
namespace {

bool name_char(char c) {
  return is_letter(c) || is_digit(c) || c == '_' || c == '.' || c == '-' || c == '*';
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

// Removes the longest prefix whose characters all match, and returns it.
std::string_view take_while(std::string_view& line, bool (*matches)(char)) {
  const std::string_view taken(line.begin(), std::ranges::find_if_not(line, matches));
  line.remove_prefix(taken.size());
  return taken;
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
  std::string value(take_while(line, [](char c) { return !is_space(c) && c != '#'; }));
  std::string_view rest = skip_spaces(line);
  const std::string_view unit = take_while(rest, is_letter);
  if (value.empty() || !is_digit(value.back()) || unit.empty()) return value;
  line = rest;
  return value.append(unit);
}

bool has_only_words(std::string_view rest) {
  return std::ranges::all_of(rest.substr(0, rest.find('#')),
                             [](char c) { return is_space(c) || name_char(c); });
}

void parameter_line(std::string_view line, int number, ConfSyntax syntax, ConfText& out) {
  const auto error = [&](std::string message) {
    out.errors.push_back({{}, number, std::move(message)});
  };
  ConfEntry entry;
  entry.line = number;
  entry.name = take_while(line, name_char);
  if (entry.name.empty()) return error("expected a parameter name, a [section] or a # comment");
  line = skip_spaces(line);
  if (line.starts_with('=')) line = skip_spaces(line.substr(1));
  if (line.starts_with('\'')) {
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
  line = skip_spaces(line);
  const bool has_more = !line.empty() && line.front() != '#';
  if (has_more && syntax == ConfSyntax::Pgpool && has_only_words(line)) {
    out.warnings.push_back({{}, number, entry.name + ": the words after the value are ignored"});
  } else if (has_more) {
    return error("unexpected text after the value of \"" + entry.name +
                 "\" (put a value that contains spaces in single quotes)");
  }
  out.entries.push_back(std::move(entry));
}

void header_line(std::string_view line, int number, ConfText& out) {
  const std::size_t close = line.find(']');
  const std::string_view behind =
      close == std::string_view::npos ? line : skip_spaces(line.substr(close + 1));
  if (close == std::string_view::npos || close == 1 || (!behind.empty() && behind.front() != '#'))
    return out.errors.push_back({{}, number, "expected a section name in square brackets"});
  out.sections.push_back({std::string(line.substr(1, close - 1)), number});
}

// key = rest of the line, as PgBouncer has it.
void section_line(std::string_view line, int number, ConfText& out) {
  const std::string& section = out.sections.back().name;
  ConfEntry entry;
  entry.section = section;
  entry.line = number;
  if (line.front() == '\'') {
    const std::size_t close = line.find('\'', 1);
    if (close == std::string_view::npos)
      return out.errors.push_back({{}, number, "unterminated quoted name"});
    entry.name = line.substr(1, close - 1);
    line.remove_prefix(close + 1);
  } else {
    entry.name = take_while(line, name_char);
  }
  line = skip_spaces(line);
  if (entry.name.empty() || !line.starts_with('='))
    return out.errors.push_back(
        {{}, number, "expected name = settings in section [" + section + "]"});
  entry.value = trim_spaces(line.substr(1));
  out.entries.push_back(std::move(entry));
}

} // namespace

ConfText lex_conf(std::string_view text, ConfSyntax syntax) {
  // A lone CR ends a line only if no LF does. A tool may have appended one LF to such a file.
  const bool has_lf =
      text.substr(0, text.find_last_not_of('\n')).find('\n') != std::string_view::npos;
  const std::string with_lf =
      has_lf ? std::string(text) : with_replaced(std::string(text), "\r", "\n");
  ConfText out;
  int number = 0;
  for (std::string_view line : text_lines(with_lf)) {
    ++number;
    if (line.find('\0') != std::string_view::npos) {
      out.errors.push_back({{}, number, "the line contains a NUL byte; save the file as UTF-8"});
      continue;
    }
    const bool in_section = !out.sections.empty();
    const std::string spaced = with_plain_spaces(line, !in_section);
    line = skip_spaces(spaced);
    if (line.empty() || line.front() == '#' || (in_section && line.front() == ';')) continue;
    if (line.front() == '[') {
      header_line(line, number, out);
    } else if (in_section) {
      section_line(line, number, out);
    } else {
      parameter_line(line, number, syntax, out);
    }
  }
  return out;
}

std::string conf_error_text(const ConfError& error) {
  return error.line > 0 ? fmt::format("{}:{}: {}", error.file, error.line, error.message)
                        : fmt::format("{}: {}", error.file, error.message);
}

} // namespace weir::config
