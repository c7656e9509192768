#include "watchdog/etcd_member/member_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"

namespace weir::watchdog {
namespace {

namespace fs = std::filesystem;

Status cannot_write(const std::string& path) {
  const int error = errno;
  return fail(make_error(sqlstate::kInternalError, fmt::format("cannot write {}", path),
                         std::strerror(error)));
}

// Replaces the file atomically by one with mode 0600.
Status replace_file(const std::string& path, std::string_view text,
                    const MemberFolder::Sync& sync = {}) {
  const std::string fresh = path + ".new";
  ::unlink(fresh.c_str());
  const UniqueFd file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.valid()) return cannot_write(path);
  while (!text.empty()) {
    const ssize_t written = ::write(file.get(), text.data(), text.size());
    if (written <= 0) return cannot_write(path);
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  if (sync && sync(file.get()) != 0) return cannot_write(path);
  return ::rename(fresh.c_str(), path.c_str()) == 0 ? Status() : cannot_write(path);
}

std::string first_line_of(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  return line;
}

} // namespace

Status MemberFolder::prepare() const {
  std::error_code ignored;
  fs::create_directories(fs::path(path_).parent_path(), ignored);
  struct stat found {};
  // In /tmp another user can create the folder first.
  if ((::mkdir(path_.c_str(), 0700) == 0 || errno == EEXIST) &&
      ::lstat(path_.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
      found.st_uid == ::geteuid() && ::chmod(path_.c_str(), 0700) == 0) {
    return {};
  }
  const int error = errno;
  return fail(make_error(sqlstate::kInvalidParameterValue,
                         fmt::format("could not use \"{}\" as the etcd directory", path_),
                         std::strerror(error),
                         "The directory must belong to the user that runs "
                         "pgweir, or that user must be able to create it."));
}

bool MemberFolder::has_data() const {
  std::error_code error;
  for (fs::directory_iterator file(data_path() + "/member/wal", error), end; !error && file != end;
       file.increment(error)) {
    if (file->path().extension() == ".wal") return true;
  }
  return false;
}

bool MemberFolder::data_was_removed() const {
  struct stat found {};
  return ::stat((data_path() + "/member/wal").c_str(), &found) != 0 && errno == ENOENT;
}

std::string MemberFolder::name() const {
  return first_line_of(path_ + "/name");
}

std::string MemberFolder::url() const {
  return first_line_of(path_ + "/url");
}

Status MemberFolder::write_identity(const std::string& name, const std::string& url) const {
  WEIR_TRY(prepare());
  if (this->name() == name && this->url() == url) return {};
  WEIR_TRY(replace_file(path_ + "/name", name + "\n", sync_));
  WEIR_TRY(replace_file(path_ + "/url", url + "\n", sync_));
  WEIR_TRY(sync_directory(path_));
  return sync_directory(path_ + "/.."); // the folder itself can be new
}

Status MemberFolder::write_certificates(const Credentials& credentials) const {
  WEIR_TRY(prepare());
  const std::string folder = tls_path();
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) return cannot_write(folder);
  WEIR_TRY(replace_file(folder + "/authority.pem", credentials.authority));
  WEIR_TRY(replace_file(folder + "/machine.pem", credentials.certificate));
  return replace_file(folder + "/machine.key", credentials.key);
}

Status MemberFolder::move_data_aside() const {
  WEIR_TRY(prepare());
  std::error_code error;
  if (!fs::exists(data_path(), error)) return {};
  fs::remove_all(path_ + "/data.old", error);
  fs::rename(data_path(), path_ + "/data.old", error);
  if (!error) return sync_directory(path_);
  return fail(make_error(sqlstate::kInternalError, "could not move the etcd data to data.old",
                         error.message()));
}

Status MemberFolder::sync_directory(const std::string& path) const {
  const UniqueFd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.valid() && sync_(directory.get()) == 0) return {};
  // The parent may be unreadable, and some file systems cannot sync a directory.
  return errno == EACCES || errno == EINVAL ? Status() : cannot_write(path);
}

} // namespace weir::watchdog
