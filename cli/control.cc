#include "cli/control.h"

#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <thread>

#include "common/base/journal.h"
#include "parent/pid_file.h"
#include "parent/reload_file.h"

namespace weir::cli {
namespace {

int await_reload(const std::string& path, pid_t pid, std::uint64_t attempt) {
  // Long enough for two attempts, with ssl_passphrase_command and the wait for the children.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(80);
  while (parent::is_alive(pid) && std::chrono::steady_clock::now() < deadline) {
    if (const auto state = parent::read_reload_file(path); state && state->ended >= attempt) {
      if (!state->warning.empty())
        log::write_stderr(log::Level::Warning, "pgweir: warning: " + state->warning);
      if (state->error.empty()) return 0;
      log::write_stderr(log::Level::Error,
                        "pgweir: reload failed, nothing is changed: " + state->error);
      return 1;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  std::fprintf(stderr, "pgweir: process %d did not confirm the reload; see its log\n",
               static_cast<int>(pid));
  return 1;
}

} // namespace

int control(const config::Config& config, const Options& options) {
  const std::string file = config.resolve_path(config.pid_file_name);
  const pid_t pid = parent::running_pid(file, false);
  if (pid == 0) {
    std::fprintf(stderr, "pgweir: no pgweir is running (pid file \"%s\")\n", file.c_str());
    return 1;
  }
  const bool reload = options.action == Options::Action::Reload;
  const int signal = reload                     ? SIGHUP
                     : options.stop_mode == 's' ? SIGTERM
                     : options.stop_mode == 'f' ? SIGINT
                                                : SIGQUIT;
  const std::string reload_file = parent::reload_file_path(config);
  const auto before = parent::read_reload_file(reload_file); // a witness has none
  if (::kill(pid, signal) != 0) {
    std::fprintf(stderr, "pgweir: cannot signal process %d: %s\n", static_cast<int>(pid),
                 std::strerror(errno));
    return 1;
  }
  if (reload) return before ? await_reload(reload_file, pid, before->begun + 1) : 0;
  std::printf("stop request sent to pgweir (pid: %d). waiting for termination...",
              static_cast<int>(pid));
  std::fflush(stdout);
  for (int ticks = 0; parent::is_alive(pid); ++ticks) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    if (ticks % 10 != 9) continue;
    std::printf(".");
    std::fflush(stdout);
  }
  std::printf("done.\n");
  return 0;
}

} // namespace weir::cli
