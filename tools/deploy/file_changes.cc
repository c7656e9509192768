#include "tools/deploy/file_changes.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "common/base/io/files.h"
#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

fs::path unused_backup_name(const fs::path& file) {
  fs::path name = file.string() + ".old";
  for (int number = 1; fs::exists(fs::symlink_status(name)); ++number)
    name = fmt::format("{}.old.{}", file.string(), number);
  return name;
}

} // namespace

fs::perms private_permissions(const fs::path& file) {
  const fs::perms owner = fs::perms::owner_read | fs::perms::owner_write;
  return rejoin::is_within(file, kPackageDirectory) ? owner | fs::perms::group_read : owner;
}

std::string read_existing(const fs::path& file) {
  if (::eaccess(file.c_str(), R_OK) != 0)
    throw fs::filesystem_error("could not read the file", file, {errno, std::generic_category()});
  return read_text(file);
}

FileChange::FileChange(fs::path path, std::string text, fs::perms permissions)
    : path_(std::move(path)), text_(std::move(text)), permissions_(permissions) {
  if (fs::exists(path_)) kind_ = read_existing(path_) == text_ ? Kind::Keep : Kind::Replace;
}

Status FileChange::check_access() const {
  if (kind_ == Kind::Keep || ::eaccess(path_.parent_path().c_str(), W_OK) == 0) return {};
  return rejoin::refusal(
      fmt::format("the server's user cannot write {}, so nothing was changed", path_.string()),
      "Put that file in place yourself, or name another path in the proxy's rejoin.conf.");
}

void FileChange::show() const {
  const char* verb = kind_ == Kind::Keep ? "keep" : replaces() ? "replace" : "create";
  rejoin::say("{:<8}{}", verb, path_.string());
}

void FileChange::apply() const {
  if (kind_ == Kind::Keep) return;
  const fs::path target = fs::weakly_canonical(path_); // a link stays a link
  fs::create_directories(target.parent_path());
  const auto wanted = static_cast<mode_t>(permissions_);
  NewFile file{wanted};
  if (struct stat old{}; ::stat(target.c_str(), &old) == 0) {
    file = {old.st_mode & (S_IRWXU | S_IRWXG | (wanted & S_IRWXO)), old.st_uid, old.st_gid};
    fs::create_hard_link(target, unused_backup_name(target));
  }
  if (const std::error_code error = replace_file(target, text_, file))
    throw fs::filesystem_error("could not write the file", target, error);
}

Status as_real_user(const std::function<void()>& action) {
  const uid_t user = ::geteuid();
  const gid_t group = ::getegid();
  if (::seteuid(::getuid()) != 0 || ::setegid(::getgid()) != 0)
    return rejoin::failure("could not become root again");
  action();
  if (::setegid(group) != 0 || ::seteuid(user) != 0)
    return rejoin::failure("could not become the server's user again");
  return {};
}

Status review(const std::vector<FileChange>& changes, bool overwrite) {
  for (const FileChange& change : changes) change.show();
  if (overwrite || std::ranges::none_of(changes, &FileChange::replaces)) return {};
  return rejoin::refusal(
      "a file would be replaced, so nothing was changed",
      "Run the command again with --overwrite. The old file is kept as NAME.old.");
}

} // namespace weir::deploy
