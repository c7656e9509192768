#include "common/process/entry.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <csignal>

#include "common/base/log_file.h"

namespace weir::process {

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
