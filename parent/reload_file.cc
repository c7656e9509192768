#include "parent/reload_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "common/base/unique_fd.h"

namespace weir::parent {

std::string reload_file_path(const config::Config& config) {
  return config.resolve_path(config.pid_file_name) + ".reload";
}

bool write_reload_file(const std::string& path, const ReloadState& state) {
  // Mode 0600 is enough: only the same user and root can send the signal.
  std::string scratch = path + ".XXXXXX";
  const UniqueFd fd(::mkostemp(scratch.data(), O_CLOEXEC));
  if (!fd.valid()) return false;
  const std::string text =
      fmt::format("{} {}\n{}\n{}\n", state.begun, state.ended, state.error, state.warning);
  if (::write(fd.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
      ::rename(scratch.c_str(), path.c_str()) == 0)
    return true;
  ::unlink(scratch.c_str());
  return false;
}

std::optional<ReloadState> read_reload_file(const std::string& path) {
  std::ifstream file(path);
  ReloadState state;
  if (!(file >> state.begun >> state.ended)) return std::nullopt;
  file.ignore(); // the end of the first line
  std::getline(file, state.error);
  std::getline(file, state.warning);
  return state;
}

} // namespace weir::parent
