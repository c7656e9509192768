// Users, programs and files. Like std::filesystem, the file functions throw filesystem_error.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/io/files.h"
#include "tools/rejoin/disk_space.h"
#include "tools/rejoin/formats.h"

namespace weir::rejoin {

namespace fs = std::filesystem;

// Makes `uid` the effective user of a process that root has started. Programs then run as that
// user only, unless Program::as_root is set.
Status act_as(uid_t uid);
// Creates `directory` for the effective user with mode 0700, or hands an existing one to that user.
void make_own_directory(const fs::path& directory);
bool can_make_own_directory(const fs::path& directory);

// Runs `action`, and turns its filesystem_error into a failure.
Status catch_file_error(const std::function<Status()>& action);

struct Program {
  std::vector<std::string> argv;
  Settings environment = {};
  // Receives each line of output, and returns false to end the program.
  std::function<bool(std::string_view)> on_line = {};
  bool as_root = false;       // with the real user's rights
  bool starts_daemon = false; // otherwise its processes die with this one
  fs::path directory = "/";
};

struct Finished {
  bool ok = false;
  std::string output; // standard output and error, unless there is on_line
  std::string last_line() const;
};

Finished run_program(const Program& program);
// An on_line that prints the output, and at most one progress line in two seconds.
std::function<bool(std::string_view)> show_output();

enum class Readers { AsDirectory, Owner };
// Atomic and durable.
void write_text(const fs::path& file, std::string_view text,
                Readers readers = Readers::AsDirectory);
void rename_durably(const fs::path& from, const fs::path& to);
void set_symlink(const fs::path& link, const fs::path& target);
// Empty if the directory does not exist.
std::vector<fs::path> entries_of(const fs::path& directory);
// 0 for anything but a file.
std::uint64_t size_or_zero(const fs::path& file);
// By their names only. A directory is within itself.
bool is_within(const fs::path& path, const fs::path& directory);
// The file system that holds, or would hold, `path`.
Disk disk_of(const fs::path& path);
// Fails, with `hint`, if the steps do not fit.
Status check_disks(const std::vector<DiskStep>& steps, const char* hint);
bool on_same_mount(const fs::path& one, const fs::path& other);

// An empty directory, which is removed with its contents.
class TemporaryDirectory {
public:
  // Under /tmp, with a name that needs no quotes in a shell.
  TemporaryDirectory();
  // Replaces what a killed run has left at `path`.
  explicit TemporaryDirectory(fs::path path);
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  ~TemporaryDirectory();

  const fs::path& path() const { return path_; }

private:
  fs::path path_;
};

} // namespace weir::rejoin
