// Where the status file and the managed etcd member live when work_dir is not set. They say which
// server must not be written to, so they have to survive a reboot.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::cli {

// This instance's possible directories, best first. `variables` is the environment; `home` is the
// user's. Pure.
std::vector<std::filesystem::path>
state_candidates(const std::map<std::string, std::string>& variables, const std::string& home,
                 std::int64_t port);

// The first candidate that exists, else the first that can be created. Changes nothing.
std::optional<std::filesystem::path>
choose_state_directory(const std::vector<std::filesystem::path>& candidates);
// The same for this process. Nothing if work_dir is set, or if no candidate is writable.
// With Debian's pgpool.conf and no earlier state, it is Pgpool-II's own directory, so that each
// program reads the status file that the other has left.
std::optional<std::filesystem::path> default_state_directory(const config::Config& config);

// Creates `directory` with this instance's state from config.work_dir, unless it exists. `member`
// is the number in pgpool_node_id, or -1. The instance must not be running.
Status create_state_directory(const std::filesystem::path& directory, const config::Config& config,
                              int member);

// A directory that Debian empties at boot. Pure.
bool is_volatile(const std::filesystem::path& directory);

} // namespace weir::cli
