#include "parent/pid_file.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "common/base/io/files.h"
#include "parent/start_failure.h"

namespace weir::parent {
namespace {

Status cannot_write_pid(const std::string& file, const std::string& cause) {
  return cannot_start(fmt::format("cannot write the pid file \"{}\": {}", file, cause),
                      "Set pid_file_name to a file in a directory that pgweir can write to.");
}

} // namespace

bool is_alive(pid_t pid) {
  if (::kill(pid, 0) != 0 && errno != EPERM) return false;
  const std::string stat = read_text(fmt::format("/proc/{}/stat", pid));
  const std::size_t name = stat.rfind(')'); // its name may hold anything
  if (name == std::string::npos || name + 2 >= stat.size()) return true;
  return stat[name + 2] != 'Z' && stat[name + 2] != 'X';
}

bool is_pooler(pid_t pid) {
  const std::string command = read_text(fmt::format("/proc/{}/cmdline", pid));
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
  const auto directory = std::filesystem::path(file).replace_filename(".");
  if (file.empty() || ::eaccess(directory.c_str(), W_OK | X_OK) == 0) return {};
  return cannot_write_pid(file, std::strerror(errno));
}

Status write_pid_file(const std::string& file, pid_t pid) {
  if (file.empty()) return {};
  const std::error_code error = replace_file(file, fmt::format("{}\n", pid), {.durable = false});
  return error ? cannot_write_pid(file, error.message()) : Status();
}

} // namespace weir::parent
