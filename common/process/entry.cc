#include "common/process/entry.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "common/base/log_file.h"
#include "common/base/unique_fd.h"

namespace weir::process {
namespace {

// Listening sockets, the channels between pgweir's processes and that to syslog are needed.
bool is_connection(int fd) {
  tcp_info tcp{};
  socklen_t size = sizeof tcp;
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &tcp, &size) == 0 && tcp.tcpi_state == TCP_SYN_SENT)
    return true;
  sockaddr_un peer{};
  size = sizeof peer - 1;
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return false;
  const bool is_local = peer.sun_family == AF_UNIX;
  return is_local ? std::string_view(peer.sun_path).contains("/.s.PGSQL.")
                  : peer.sun_family == AF_INET || peer.sun_family == AF_INET6;
}

} // namespace

// The numbers stay taken, because objects of the parent still have them.
void drop_inherited_connections() {
  const UniqueFd nothing(::open("/dev/null", O_RDWR | O_CLOEXEC));
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
    const int fd = std::stoi(entry.path().filename());
    if (fd > STDERR_FILENO && is_connection(fd)) ::dup3(nothing.get(), fd, O_CLOEXEC);
  }
}

pid_t fork_with_blocked_signals() {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  const pid_t pid = ::fork();
  if (pid != 0) sigprocmask(SIG_SETMASK, &before, nullptr);
  return pid;
}

bool enter_child(EventLoop* inherited, pid_t parent) {
  if (inherited != nullptr) EventLoop::abandon_inherited(*inherited);
  for (int signal : {SIGCHLD, SIGPIPE}) std::signal(signal, SIG_DFL);
  // These may be sent to all processes at once. The parent decides what they mean.
  for (int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR2}) std::signal(signal, SIG_IGN);
  log::follow_selected_file();
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  return getppid() == parent;
}

} // namespace weir::process
