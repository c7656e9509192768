#include "parent/reload_file.h"

#include <fmt/format.h>

#include <fstream>

#include "common/base/io/files.h"

namespace weir::parent {

std::string reload_file_path(const config::Config& config) {
  return config.resolve_path(config.pid_file_name) + ".reload";
}

std::error_code write_reload_file(const std::string& path, const ReloadState& state) {
  const std::string text =
      fmt::format("{} {}\n{}\n{}\n", state.begun, state.ended, state.error, state.warning);
  // Mode 0600 is enough: only the same user and root can send the signal.
  return replace_file(path, text, {.mode = 0600, .durable = false});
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
