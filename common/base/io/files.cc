#include "common/base/io/files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "common/base/unique_fd.h"

namespace weir {
namespace {

mode_t default_file_mode() {
  const mode_t mask = ::umask(0077); // it cannot be read without setting it
  ::umask(mask);
  return 0644 & ~mask;
}

bool fill_file(int fd, std::string_view text, const NewFile& file) {
  if (::fchown(fd, file.user, file.group) != 0 ||
      ::fchmod(fd, file.mode ? *file.mode : default_file_mode()) != 0)
    return false;
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return !file.durable || ::fsync(fd) == 0;
}

} // namespace

std::string read_text(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf(); // unlike an iterator, does not throw for a directory
  return text.str();
}

std::error_code replace_file(const std::string& path, std::string_view text, const NewFile& file) {
  std::string draft = path + ".XXXXXX";
  const UniqueFd fd(::mkostemp(draft.data(), O_CLOEXEC));
  if (!fd.valid() || !fill_file(fd.get(), text, file) ||
      ::rename(draft.c_str(), path.c_str()) != 0) {
    const std::error_code error(errno, std::generic_category());
    if (fd.valid()) ::unlink(draft.c_str());
    return error;
  }
  if (!file.durable) return {};
  return sync_directory(std::filesystem::path(path).replace_filename("."));
}

std::error_code sync_directory(const std::string& path) {
  const UniqueFd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if ((fd.valid() && ::fsync(fd.get()) == 0) || errno == EACCES || errno == EINVAL) return {};
  return {errno, std::generic_category()};
}

} // namespace weir
