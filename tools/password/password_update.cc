#include "tools/password/password_update.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <set>

#include "common/base/io/files.h"
#include "common/base/sql_literal.h"
#include "common/base/text_lines.h"
#include "common/base/unique_fd.h"
#include "common/config/loader.h"
#include "common/config/syntax/userlist.h"

namespace weir::tools {
namespace {

std::unexpected<Error> system_failure(const char* action) {
  const std::string cause = std::strerror(errno);
  return invalid_setting(std::string("could not ") + action + ": " + cause);
}

bool needs_quotes(const std::string& user) {
  return user.find(':') != std::string::npos || user.find_first_of("#;\" \t") == 0;
}

// The quoted form is PgBouncer's, which has no encrypted secrets.
bool can_quote(const Credential& credential) {
  return !credential.secret.starts_with("AES");
}

Status check_user_name(const Credential& credential) {
  const std::string& user = credential.user;
  if (user.empty() || user.find_first_of("\r\n") != std::string::npos)
    return invalid_setting("a user name must not be empty or contain a line break");
  if (needs_quotes(user) && !can_quote(credential))
    return invalid_setting("user name \"" + user +
                           "\" needs quotes, which an AES entry cannot have");
  return {};
}

std::string format_entry(const Credential& credential, bool prefer_quotes) {
  if (!can_quote(credential) || !(prefer_quotes || needs_quotes(credential.user)))
    return credential.user + ":" + credential.secret;
  return double_quoted(credential.user) + " \"" + credential.secret + '"';
}

std::string with_credentials(std::string_view text, const std::vector<Credential>& credentials) {
  std::map<std::string_view, const Credential*> latest;
  for (const Credential& credential : credentials) latest[credential.user] = &credential;
  const auto lines = text_lines(text);
  const auto entries = config::parse_userlist(text).entries;
  std::set<std::string_view> written;
  std::string out;
  const char* copied = text.data();
  for (const config::UserListEntry& entry : entries) {
    if (!latest.contains(entry.user)) continue;
    const std::string_view line = lines[static_cast<std::size_t>(entry.line - 1)];
    out.append(copied, line.data()).append(format_entry(*latest[entry.user], entry.quoted));
    copied = line.data() + line.size();
    written.insert(entry.user);
  }
  out.append(copied, text.data() + text.size());

  const char* const newline = text.find("\r\n") == std::string_view::npos ? "\n" : "\r\n";
  const bool quoted = !entries.empty() && entries.front().quoted;
  if (!out.empty() && !out.ends_with('\n')) out += newline;
  for (const Credential& credential : credentials) {
    if (written.insert(credential.user).second)
      out.append(format_entry(*latest[credential.user], quoted)).append(newline);
  }
  return out;
}

Status write_passwords(const std::string& path, std::string_view text, const NewFile& file) {
  const std::error_code error = replace_file(path, text, file);
  return error ? invalid_setting("could not replace the file: " + error.message()) : Status();
}

Status update_locked(const std::string& path, const std::vector<Credential>& credentials) {
  struct stat old {};
  if (::lstat(path.c_str(), &old) != 0) {
    if (errno != ENOENT) return system_failure("access the file");
    return write_passwords(path, with_credentials("", credentials), {.mode = 0600});
  }
  if (!S_ISREG(old.st_mode)) return invalid_setting("not a regular file");
  const auto text = config::read_file(path);
  if (!text) return fail(text.error());
  if (text->find('\0') != std::string::npos)
    return invalid_setting("the file contains a NUL byte; save it as UTF-8");
  // Replacing such a line would delete the entries after the carriage return.
  for (const std::string_view line : text_lines(*text)) {
    if (without_trailing_blanks(line).find('\r') != std::string_view::npos)
      return invalid_setting("a line contains a carriage return; end lines with LF or CRLF");
  }
  return write_passwords(path, with_credentials(*text, credentials),
                         {old.st_mode & ALLPERMS, old.st_uid, old.st_gid});
}

} // namespace

Status update_password_file(const std::string& path, const std::vector<Credential>& credentials) {
  for (const Credential& credential : credentials) WEIR_TRY(check_user_name(credential));
  std::error_code error;
  const auto target = std::filesystem::weakly_canonical("." / std::filesystem::path(path), error);
  if (error) return invalid_setting(error.message());
  // The lock is on the directory, because the file is replaced or may not exist.
  const UniqueFd directory(::open(target.parent_path().c_str(), O_RDONLY | O_DIRECTORY));
  if (!directory.valid() || ::flock(directory.get(), LOCK_EX) != 0)
    return system_failure("lock its directory");
  return update_locked(target, credentials);
}

} // namespace weir::tools
