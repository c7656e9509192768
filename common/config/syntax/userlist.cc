#include "common/config/syntax/userlist.h"

#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir::config {
namespace {

struct UserSink {
  const std::function<void(UserListEntry)>& add;
  std::vector<UserListError> errors;
};

bool has_stray_return(std::string_view line) {
  if (line.find('\r') == std::string_view::npos) return false;
  bool in_quotes = false;
  for (const char c : without_trailing_blanks(line)) {
    if (c == '"') in_quotes = !in_quotes;
    if (c == '\r' && !in_quotes) return true;
  }
  return false;
}

void add_quoted_user(std::string_view line, int number, UserSink& list) {
  auto user = take_quoted(line, '"');
  while (!line.empty() && (line.front() == ' ' || line.front() == '\t')) line.remove_prefix(1);
  auto secret = take_quoted(line, '"');
  if (!user || !secret) return list.errors.push_back({number, "expected \"user\" \"secret\""});
  // Prefixes are Pgpool-II's; PgBouncer's form has none, and such a secret is a password that
  // begins so.
  if (secret->starts_with("AES") || secret->starts_with("TEXT")) secret->insert(0, "TEXT");
  list.add({number, *std::move(user), *std::move(secret), true});
}

void add_plain_user(std::string_view line, int number, UserSink& list) {
  const std::size_t colon = line.find(':');
  if (colon == std::string_view::npos || colon == 0)
    return list.errors.push_back({number, "expected user:secret"});
  list.add(
      {number, std::string(line.substr(0, colon)), std::string(line.substr(colon + 1)), false});
}

} // namespace

UserList parse_userlist(std::string_view text) {
  UserList list;
  list.errors =
      scan_userlist(text, [&](UserListEntry entry) { list.entries.push_back(std::move(entry)); });
  return list;
}

std::vector<UserListError> scan_userlist(std::string_view text,
                                         const std::function<void(UserListEntry)>& on_entry) {
  UserSink list{on_entry, {}};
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
    line.front() == '"' ? add_quoted_user(line, number, list) : add_plain_user(line, number, list);
  }
  return std::move(list.errors);
}

} // namespace weir::config
