#include "parent/pid_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>

#include "common/base/unique_fd.h"
#include "parent/start_failure.h"

namespace weir::parent {
namespace {

Status cannot_write_pid(const std::string& file) {
  return cannot_start(
      fmt::format("cannot write the pid file \"{}\": {}", file, std::strerror(errno)),
      "Set pid_file_name to a file in a directory that pgweir can write to.");
}

} // namespace

bool is_alive(pid_t pid) {
  if (::kill(pid, 0) != 0 && errno != EPERM) return false;
  std::ifstream in(fmt::format("/proc/{}/stat", pid));
  std::string stat;
  std::getline(in, stat);
  const std::size_t name = stat.rfind(')'); // its name may hold anything
  if (name == std::string::npos || name + 2 >= stat.size()) return true;
  return stat[name + 2] != 'Z' && stat[name + 2] != 'X';
}

bool is_pooler(pid_t pid) {
  std::ifstream comm(fmt::format("/proc/{}/cmdline", pid));
  std::string command;
  std::getline(comm, command);
  return command.empty() || command.find("pgweir") != std::string::npos ||
         command.find("pgpool") != std::string::npos ||
         command.find("pgbouncer") != std::string::npos;
}

pid_t running_pid(const std::string& file, bool remove_stale) {
  std::ifstream in(file);
  long pid = 0;
  if (!in) return 0;
  const bool number = static_cast<bool>(in >> pid) && pid > 0 && pid < (1L << 30);
  // Another program may have got the number since.
  if (number && pid != getpid() && is_alive(static_cast<pid_t>(pid)) &&
      is_pooler(static_cast<pid_t>(pid)))
    return static_cast<pid_t>(pid);
  if (remove_stale) ::unlink(file.c_str());
  return 0;
}

Status pid_file_possible(const std::string& file) {
  if (file.empty()) return {};
  const std::string scratch = file + ".new";
  const UniqueFd fd(::open(scratch.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
  if (!fd.valid()) return cannot_write_pid(file);
  ::unlink(scratch.c_str());
  return {};
}

Status write_pid_file(const std::string& file, pid_t pid) {
  if (file.empty()) return {};
  const std::string scratch = file + ".new";
  UniqueFd fd(::open(scratch.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  const std::string text = fmt::format("{}\n", pid);
  const bool written = fd.valid() && ::write(fd.get(), text.data(), text.size()) ==
                                         static_cast<ssize_t>(text.size());
  if (!written || ::rename(scratch.c_str(), file.c_str()) != 0) return cannot_write_pid(file);
  return {};
}

} // namespace weir::parent
