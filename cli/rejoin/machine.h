// Users, programs and files. Like std::filesystem, the file functions throw filesystem_error.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/rejoin/formats.h"

namespace weir::rejoin {

namespace fs = std::filesystem;

// Makes `uid` the effective user of a process that root has started. Programs then run as that
// user only, unless Program::as_root is set.
Status act_as(uid_t uid);
// Creates `directory` for the effective user with mode 0700, or hands an existing one to that user.
void make_own_directory(const fs::path& directory);

struct Program {
  std::vector<std::string> argv;
  Settings environment = {};
  // Receives each line of output, and returns false to end the program.
  std::function<bool(std::string_view)> on_line = {};
  bool as_root = false;       // with the real user's rights
  bool starts_daemon = false; // otherwise its processes die with this one
};

struct Finished {
  bool ok = false;
  std::string output; // standard output and error, unless there is on_line
  std::string last_line() const;
};

Finished run_program(const Program& program);
// An on_line that prints the output, and at most one progress line in two seconds.
std::function<bool(std::string_view)> show_output();

// Empty if the file cannot be read.
std::string read_text(const fs::path& file);
// Atomic and durable.
void write_text(const fs::path& file, std::string_view text);
void rename_durably(const fs::path& from, const fs::path& to);
void set_symlink(const fs::path& link, const fs::path& target);
// Empty if the directory does not exist.
std::vector<fs::path> entries_of(const fs::path& directory);
// The bytes in all files under `directory`, through symbolic links.
std::uint64_t tree_size(const fs::path& directory);
// The free bytes of the file systems that hold, or would hold, these paths.
std::uint64_t free_space(const std::vector<fs::path>& paths);
bool on_same_mount(const fs::path& one, const fs::path& other);

} // namespace weir::rejoin
