#include "common/command/launch.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/process/v2/posix/default_launcher.hpp>
#include <boost/process/v2/process.hpp>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <vector>

namespace weir::command {
namespace {

namespace v2 = boost::process::v2;
using Arguments = const char* const*;

// What happens in the child before it becomes the shell. (The library's own initialiser for
// descriptors returns nothing where it should return success.)
struct InChild {
  Descriptors to;
  const std::function<bool()>& prepare;

  template <typename Launcher>
  v2::error_code on_exec_setup(Launcher& launcher, const v2::filesystem::path& /*program*/,
                               Arguments& /*arguments*/) const {
    // A program that finds systemd's variables would report its own state as that of pgweir.
    for (const char* name : {"NOTIFY_SOCKET", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES",
                             "WATCHDOG_PID", "WATCHDOG_USEC"})
      ::unsetenv(name);
    if (!prepare()) return {errno, boost::system::system_category()};
    launcher.env = environ;
    for (int signal = 1; signal < NSIG; ++signal) std::signal(signal, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    const int in = to.in >= 0 ? to.in : ::open("/dev/null", O_RDONLY);
    if (in < 0 || ::dup2(in, STDIN_FILENO) < 0 || ::dup2(to.out, STDOUT_FILENO) < 0 ||
        (to.errors_too && ::dup2(to.out, STDERR_FILENO) < 0)) {
      return {errno, boost::system::system_category()};
    }
    return {};
  }
  // The launcher would call exit(), and so write this process's buffers and run its destructors a
  // second time. It looks for the function with five arguments, and calls the one with four.
  template <typename Launcher>
  void on_exec_error(Launcher& /*launcher*/, const v2::filesystem::path& /*program*/,
                     Arguments& /*arguments*/, const v2::error_code& /*why*/) const {
    ::_exit(127);
  }
  template <typename Launcher>
  void on_exec_error(Launcher& /*launcher*/, const v2::error_code& /*why*/,
                     const v2::filesystem::path& /*program*/, Arguments& /*arguments*/,
                     const v2::error_code& /*again*/) const {
    ::_exit(127);
  }
};

} // namespace

bool lead_own_group() {
  ::setpgid(0, 0);
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  return true;
}

Launched launch(const std::string& line, Descriptors descriptors,
                const std::function<bool()>& prepare) {
  // No signal may run a handler of ours in the child: it would speak to our event loop.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  Launched launched;
  try {
    boost::asio::io_context context; // the library wants one; nothing runs on it
    v2::error_code error;
    v2::posix::default_launcher launcher;
    auto process = launcher(context.get_executor(), error, "/bin/sh",
                            std::vector<std::string>{"-c", line}, InChild{descriptors, prepare});
    if (error) {
      launched.problem = error.message();
    } else {
      launched.pid = process.id();
      process.detach(); // else its destructor would end it
    }
  } catch (const std::exception& error) {
    launched.problem = error.what();
  }
  sigprocmask(SIG_SETMASK, &before, nullptr);
  return launched;
}

} // namespace weir::command
