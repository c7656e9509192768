#include "common/security/memory_file.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>

#include "common/base/sqlstate.h"

namespace weir::security {
namespace {

Error memory_file_error(std::string_view verb) {
  return make_error(sqlstate::kInternalError,
                    fmt::format("could not {} an in-memory file: {}", verb, std::strerror(errno)));
}

} // namespace

Result<MemoryFile> MemoryFile::create(std::string_view content) {
  UniqueFd fd(::memfd_create("pgweir", MFD_CLOEXEC));
  if (!fd.valid() || ::fchmod(fd.get(), S_IRUSR | S_IWUSR) != 0)
    return fail(memory_file_error("create"));
  MemoryFile file(std::move(fd));
  WEIR_TRY(file.replace(content));
  return file;
}

Status MemoryFile::replace(std::string_view content) {
  if (::ftruncate(fd_.get(), 0) != 0) return fail(memory_file_error("truncate"));
  for (off_t offset = 0; !content.empty();) {
    const ssize_t count = ::pwrite(fd_.get(), content.data(), content.size(), offset);
    if (count <= 0) return fail(memory_file_error("write"));
    offset += count;
    content.remove_prefix(static_cast<std::size_t>(count));
  }
  return {};
}

Result<std::string> MemoryFile::read() const {
  struct stat status {};
  if (::fstat(fd_.get(), &status) != 0) return fail(memory_file_error("read"));
  std::string content(static_cast<std::size_t>(status.st_size), '\0');
  if (::pread(fd_.get(), content.data(), content.size(), 0) != status.st_size)
    return fail(memory_file_error("read"));
  return content;
}

std::string MemoryFile::path() const {
  return fmt::format("/proc/self/fd/{}", fd_.get());
}

} // namespace weir::security
