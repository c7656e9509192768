#include "common/config/userlist.h"

#include "common/base/text_lines.h"

namespace weir::config {
namespace {

// "..." with "" for a quote; takes it off LINE.
bool read_quoted(std::string_view& line, std::string& out) {
  if (line.empty() || line.front() != '"') return false;
  for (std::size_t i = 1; i < line.size(); ++i) {
    if (line[i] != '"') {
      out += line[i];
    } else if (i + 1 < line.size() && line[i + 1] == '"') {
      out += line[i++];
    } else {
      line.remove_prefix(i + 1);
      return true;
    }
  }
  return false;
}

bool has_stray_return(std::string_view line) {
  bool in_quotes = false;
  for (const char c : without_trailing_blanks(line)) {
    if (c == '"') in_quotes = !in_quotes;
    if (c == '\r' && !in_quotes) return true;
  }
  return false;
}

} // namespace

UserList parse_userlist(std::string_view text) {
  UserList list;
  int number = 0;
  for (std::string_view line : text_lines(text)) {
    ++number;
    if (line.find('\0') == std::string_view::npos && has_stray_return(line))
      list.errors.push_back(
          {number, "the line contains a carriage return; end lines with LF or CRLF"});
    const std::size_t first = line.find_first_not_of(" \t");
    if (first == std::string_view::npos) continue;
    // blanks belong to the name in the form user:secret
    if (line[first] == '"') line.remove_prefix(first);
    if (line.front() == '#' || line.front() == ';') continue;
    if (line.find('\0') != std::string_view::npos || line.size() > 131072) {
      list.errors.push_back(
          {number, "the line is too long or contains a NUL byte; save the file as UTF-8"});
      continue;
    }
    std::string user;
    std::string secret;
    const bool quoted = line.front() == '"';
    if (quoted) {
      bool good = read_quoted(line, user);
      while (!line.empty() && (line.front() == ' ' || line.front() == '\t')) line.remove_prefix(1);
      good = good && read_quoted(line, secret);
      if (!good) {
        list.errors.push_back({number, "expected \"user\" \"secret\""});
        continue;
      }
      // Prefixes are Pgpool-II's; PgBouncer's form has none, and such a secret is a password that
      // begins so.
      if (secret.starts_with("AES") || secret.starts_with("TEXT")) secret.insert(0, "TEXT");
    } else {
      const std::size_t colon = line.find(':');
      if (colon == std::string_view::npos || colon == 0) {
        list.errors.push_back({number, "expected user:secret"});
        continue;
      }
      user = line.substr(0, colon);
      secret = line.substr(colon + 1);
    }
    list.entries.push_back({number, user, secret, quoted});
  }
  return list;
}

} // namespace weir::config
