#include "tools/rejoin/machine.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstring>

#include "common/base/text_lines.h"
#include "common/base/unique_fd.h"
#include "common/command/launch.h"
#include "common/command/placeholders.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

void require(bool ok, const char* what, const fs::path& path) {
  if (!ok) throw fs::filesystem_error(what, path, std::error_code(errno, std::generic_category()));
}

void require(std::error_code error, const char* what, const fs::path& path) {
  if (error) throw fs::filesystem_error(what, path, error);
}

struct Pipe {
  Pipe() {
    std::array<int, 2> ends{};
    require(::pipe2(ends.data(), O_CLOEXEC) == 0, "could not create a pipe", {});
    read.reset(ends[0]);
    write.reset(ends[1]);
  }
  UniqueFd read;
  UniqueFd write;
};

// Leads a new process group, and kills that group when this object is destroyed or this process
// dies. PR_SET_PDEATHSIG would miss the WAL receiver that pg_basebackup forks. The leader inherits
// the lock on the data directory, so a new run cannot overlap with the programs of a killed one.
class ProcessGroup {
public:
  ProcessGroup() : leader_(::fork()) {
    require(leader_ >= 0, "could not fork", {});
    if (leader_ > 0) {
      ::setpgid(leader_, leader_);
      return;
    }
    lifeline_.write.reset();
    if (::setpgid(0, 0) != 0) ::_exit(1);
    char byte = 0;
    while (::read(lifeline_.read.get(), &byte, 1) < 0 && errno == EINTR) {
    }
    ::kill(0, SIGKILL);
    ::_exit(1);
  }
  ProcessGroup(const ProcessGroup&) = delete;
  ProcessGroup& operator=(const ProcessGroup&) = delete;
  ~ProcessGroup() {
    lifeline_.write.reset();
    ::waitpid(leader_, nullptr, 0);
  }
  pid_t id() const { return leader_; }

private:
  Pipe lifeline_;
  pid_t leader_;
};

// Runs in the new process.
bool prepare_process(const Program& program, pid_t group) {
  // The output of the programs is parsed, so it must not be translated.
  if (!program.starts_daemon) ::setenv("LC_ALL", "C", 1);
  for (const auto& [name, value] : program.environment) ::setenv(name.c_str(), value.c_str(), 1);
  const uid_t uid = program.as_root ? ::getuid() : ::geteuid();
  const gid_t gid = program.as_root ? ::getgid() : ::getegid();
  return (program.starts_daemon || ::setpgid(0, group) == 0) && ::setresgid(gid, gid, gid) == 0 &&
         ::setresuid(uid, uid, uid) == 0 && ::chdir(program.directory.c_str()) == 0;
}

// Passes on the complete lines of `text` and removes them. False if no more are wanted.
bool pass_lines(std::string& text, const Program& program) {
  std::size_t begin = 0;
  for (std::size_t end = 0; (end = text.find('\n', begin)) != std::string::npos; begin = end + 1) {
    if (!program.on_line(std::string_view(text).substr(begin, end - begin))) return false;
  }
  text.erase(0, begin);
  return true;
}

fs::path existing_part(fs::path path) {
  while (!fs::exists(path) && path.has_relative_path()) path = path.parent_path();
  return path;
}

// Root must not give the server's user a directory that this user has chosen.
bool only_root_can_have_chosen(const fs::path& directory) {
  const bool may_follow_link = fs::weakly_canonical(directory) != directory;
  const fs::path parent = directory.parent_path();
  struct stat status {};
  if (may_follow_link || ::stat(parent.c_str(), &status) != 0) return false;
  const bool root_owns_parent = status.st_uid == 0;
  if (root_owns_parent) return true;
  const bool is_mount_point = !on_same_mount(parent, directory);
  return is_mount_point;
}

} // namespace

Status act_as(uid_t uid) {
  const passwd* user = ::getpwuid(uid);
  if (user == nullptr) return refusal(fmt::format("user ID {} has no account", uid));
  ::setenv("HOME", user->pw_dir, 1);
  ::setenv("USER", user->pw_name, 1);
  ::setenv("LOGNAME", user->pw_name, 1);
  const gid_t gid = user->pw_gid;
  const std::string name = user->pw_name;
  if (::initgroups(name.c_str(), gid) != 0 || ::setegid(gid) != 0 || ::seteuid(uid) != 0)
    return refusal(fmt::format("could not become user {}: {}", name, std::strerror(errno)));
  return {};
}

void make_own_directory(const fs::path& directory) {
  std::error_code error;
  fs::create_directories(directory, error);
  if (::chmod(directory.c_str(), S_IRWXU) == 0) return;
  const bool may_use_root = ::getuid() == 0 && only_root_can_have_chosen(directory);
  const std::string owner = std::to_string(::geteuid());
  const std::string group = std::to_string(::getegid());
  const bool made =
      may_use_root &&
      run_program({.argv = {"install", "-d", "-m", "700", "-o", owner, "-g", group, directory},
                   .as_root = true})
          .ok;
  errno = error ? error.value() : EACCES;
  require(made, "could not create the directory", directory);
}

bool can_make_own_directory(const fs::path& directory) {
  return ::eaccess(existing_part(directory).c_str(), W_OK | X_OK) == 0 ||
         (::getuid() == 0 && only_root_can_have_chosen(directory));
}

Status catch_file_error(const std::function<Status()>& action) {
  try {
    return action();
  } catch (const fs::filesystem_error& error) {
    return failure(error.what());
  }
}

std::string Finished::last_line() const {
  const auto lines = text_lines(output);
  return lines.empty() ? "" : std::string(lines.back());
}

Finished run_program(const Program& program) {
  const ProcessGroup group;
  Pipe pipe;
  std::string line = "exec";
  for (const std::string& word : program.argv) line += " " + command::quoted(word);
  const auto [pid, problem] = command::launch(line, {.out = pipe.write.get(), .errors_too = true},
                                              [&] { return prepare_process(program, group.id()); });
  if (!problem.empty())
    return {false, fmt::format("could not run {}: {}", program.argv[0], problem)};
  pipe.write.reset();
  Finished finished;
  std::array<char, 16384> buffer{};
  for (ssize_t count = 0; (count = ::read(pipe.read.get(), buffer.data(), buffer.size())) != 0;) {
    if (count < 0 && errno == EINTR) continue;
    if (count > 0) finished.output.append(buffer.data(), static_cast<std::size_t>(count));
    if (count < 0 || (program.on_line && !pass_lines(finished.output, program))) {
      ::kill(pid, SIGKILL);
      break;
    }
  }
  int status = -1;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  finished.ok = status == 0;
  return finished;
}

std::function<bool(std::string_view)> show_output() {
  using Clock = std::chrono::steady_clock;
  return [next = Clock::now()](std::string_view line) mutable {
    const bool is_progress = line.find("%)") != std::string_view::npos;
    if (is_progress && Clock::now() < next) return true;
    if (is_progress) next = Clock::now() + std::chrono::seconds(2);
    say("  {}", line);
    return true;
  };
}

void write_text(const fs::path& file, std::string_view text, Readers readers) {
  // A data directory may allow its group to read, for backups.
  const auto directory = static_cast<mode_t>(fs::status(file.parent_path()).permissions());
  const mode_t group = readers == Readers::AsDirectory ? directory & S_IRGRP : 0;
  require(replace_file(file, text, {.mode = 0600 | group}), "could not write the file", file);
}

void rename_durably(const fs::path& from, const fs::path& to) {
  fs::rename(from, to);
  require(sync_directory(to.parent_path()), "could not sync the directory of", to);
  if (from.parent_path() != to.parent_path())
    require(sync_directory(from.parent_path()), "could not sync the directory of", from);
}

void set_symlink(const fs::path& link, const fs::path& target) {
  const fs::path temporary = link.string() + ".tmp";
  fs::remove(temporary);
  fs::create_directory_symlink(target, temporary);
  rename_durably(temporary, link);
}

std::vector<fs::path> entries_of(const fs::path& directory) {
  if (!fs::is_directory(directory)) return {};
  return {fs::directory_iterator(directory), fs::directory_iterator()};
}

std::uint64_t size_or_zero(const fs::path& file) {
  std::error_code no_file;
  const auto size = fs::file_size(file, no_file);
  return no_file ? 0 : size;
}

bool is_within(const fs::path& path, const fs::path& directory) {
  return (path.string() + "/").starts_with(directory.string() + "/");
}

Disk disk_of(const fs::path& path) {
  const fs::path existing = existing_part(path);
  struct stat status {};
  require(::stat(existing.c_str(), &status) == 0, "could not examine the directory", existing);
  return {path, status.st_dev, fs::space(existing).available};
}

Status check_disks(const std::vector<DiskStep>& steps, const char* hint) {
  const auto shortage = first_shortage(steps);
  if (!shortage) return {};
  return failure(
      fmt::format("not enough disk space in {}: {} MB are needed, and {} MB are available",
                  shortage->path, shortage->needed >> 20U, shortage->available >> 20U),
      hint);
}

bool on_same_mount(const fs::path& one, const fs::path& other) {
  const auto mount_of = [](const fs::path& path) {
    struct statx status {};
    ::statx(AT_FDCWD, existing_part(path).c_str(), 0, STATX_MNT_ID, &status);
    return std::tuple(status.stx_dev_major, status.stx_dev_minor, status.stx_mnt_id);
  };
  return mount_of(one) == mount_of(other);
}

TemporaryDirectory::TemporaryDirectory() {
  std::string name = "/tmp/pgweir_rejoin.XXXXXX";
  require(::mkdtemp(name.data()) != nullptr, "could not create the directory", name);
  path_ = name;
}

TemporaryDirectory::TemporaryDirectory(fs::path path) : path_(std::move(path)) {
  fs::remove_all(path_);
  fs::create_directory(path_);
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;
  fs::remove_all(path_, ignored);
}

} // namespace weir::rejoin
