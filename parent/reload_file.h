// How `pgweir reload` learns the outcome of its SIGHUP: from a file beside the pid file, which the
// parent replaces at the start and at the end of each attempt.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <system_error>

#include "common/config/config.h"

namespace weir::parent {

struct ReloadState {
  std::uint64_t begun = 0; // number of attempts
  std::uint64_t ended = 0;
  std::string error;     // of the attempt that ended last; empty: it succeeded
  std::string warning{}; // about an attempt that succeeded
};

std::string reload_file_path(const config::Config& config);
std::error_code write_reload_file(const std::string& path, const ReloadState& state);
std::optional<ReloadState> read_reload_file(const std::string& path);

} // namespace weir::parent
