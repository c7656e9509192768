#include "watchdog/etcd_member/member_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string_view>

#include "common/base/io/files.h"
#include "common/base/sqlstate.h"

namespace weir::watchdog {
namespace {

namespace fs = std::filesystem;

Status written(const std::string& path, std::error_code error) {
  if (!error) return {};
  return fail(
      make_error(sqlstate::kInternalError, fmt::format("cannot write {}", path), error.message()));
}

Status write_private(const std::string& path, std::string_view text, bool durable) {
  return written(path, replace_file(path, text, {.mode = 0600, .durable = durable}));
}

std::string first_line_of(const std::string& path) {
  const std::string text = read_text(path);
  return text.substr(0, text.find('\n'));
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
  WEIR_TRY(write_private(path_ + "/name", name + "\n", true));
  WEIR_TRY(write_private(path_ + "/url", url + "\n", true));
  return written(path_, sync_directory(path_ + "/..")); // the folder itself can be new
}

Status MemberFolder::write_certificates(const Credentials& credentials) const {
  WEIR_TRY(prepare());
  const std::string folder = tls_path();
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST)
    return written(folder, {errno, std::generic_category()});
  WEIR_TRY(write_private(folder + "/authority.pem", credentials.authority, false));
  WEIR_TRY(write_private(folder + "/machine.pem", credentials.certificate, false));
  return write_private(folder + "/machine.key", credentials.key, false);
}

Status MemberFolder::move_data_aside() const {
  WEIR_TRY(prepare());
  std::error_code error;
  if (!fs::exists(data_path(), error)) return {};
  fs::remove_all(path_ + "/data.old", error);
  fs::rename(data_path(), path_ + "/data.old", error);
  if (!error) return written(path_, sync_directory(path_));
  return fail(make_error(sqlstate::kInternalError, "could not move the etcd data to data.old",
                         error.message()));
}

} // namespace weir::watchdog
