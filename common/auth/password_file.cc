#include "common/auth/password_file.h"

#include "common/base/ascii.h"
#include "common/base/text_lines.h"
#include "common/config/syntax/userlist.h"

namespace weir::auth {
namespace {

PasswordFile::Entry decode_entry(const config::UserListEntry& line, std::string_view key) {
  PasswordFile::Entry entry;
  const std::string_view text = line.quoted ? line.secret : without_trailing_blanks(line.secret);
  if (text.empty()) return entry;
  auto secret = Secret::parse(text, key);
  if (!secret) {
    entry.error = secret.error().one_line();
    return entry;
  }
  if (text != line.secret && secret->kind() == Secret::Kind::Plain && !text.starts_with("AES"))
    entry.untrimmed = Secret::from_stored(line.secret);
  entry.secret = std::move(*secret);
  return entry;
}

// Why a line may not mean what its author intended; empty if there is no such reason.
std::string entry_warning(const config::UserListEntry& line, const PasswordFile::Entry& entry) {
  if (!entry.error.empty())
    return "the secret of user \"" + line.user + "\" cannot be used: " + entry.error;
  if (entry.untrimmed)
    return R"(blanks follow the password; if they belong to it, write the line as "user" "password")";
  if (!entry.secret) return {};
  if (entry.secret->kind() == Secret::Kind::Plain && line.secret.starts_with("SCRAM-SHA-256$"))
    return "the SCRAM verifier is malformed and counts as a clear-text password";
  if (line.quoted) return {};
  if (line.secret.find(" #") != std::string::npos || line.secret.find("\t#") != std::string::npos ||
      (line.secret.starts_with('"') && line.secret.ends_with('"')))
    return "quotes and comments after the colon are part of the password";
  if (is_space(line.user.front()) || is_space(line.user.back()) || is_space(line.secret.front()))
    return "blanks at the start of the line or around the colon are part of the name or password";
  return {};
}

} // namespace

const Secret* PasswordFile::find(std::string_view user) const {
  const auto found = users.find(user);
  return found != users.end() && found->second.secret ? &*found->second.secret : nullptr;
}

const Secret* PasswordFile::find_untrimmed(std::string_view user) const {
  const auto found = users.find(user);
  return found != users.end() && found->second.untrimmed ? &*found->second.untrimmed : nullptr;
}

bool PasswordFile::contains(std::string_view user) const {
  return users.contains(user);
}

PasswordFile parse_password_file(const std::string& path, std::string_view text,
                                 std::string_view key) {
  PasswordFile file{path, {}, {}};
  const auto warn = [&](int line, const std::string& cause) {
    if (!cause.empty()) file.warnings.push_back(path + ":" + std::to_string(line) + ": " + cause);
  };
  const config::UserList list = config::parse_userlist(text);
  for (const config::UserListError& error : list.errors) warn(error.line, error.message);
  file.faults = file.warnings;
  for (const config::UserListEntry& line : list.entries) {
    PasswordFile::Entry entry = decode_entry(line, key);
    warn(line.line, entry_warning(line, entry));
    if (!entry.error.empty()) file.faults.push_back(file.warnings.back());
    const auto [slot, added] = file.users.try_emplace(line.user);
    if (!added)
      warn(line.line, "the user is listed more than once; the last non-empty secret applies");
    if (entry.secret || !entry.error.empty()) slot->second = std::move(entry);
  }
  return file;
}

} // namespace weir::auth
