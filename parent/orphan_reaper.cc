#include "parent/orphan_reaper.h"

#include <sys/wait.h>
#include <unistd.h>

#include <utility>

namespace weir::parent {

void OrphanReaper::tick() {
  if (::getpid() != 1) return;
  for (siginfo_t info{}; ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0; info = {}) {
    const pid_t zombie = info.si_pid;
    if (zombie == 0) return;
    const pid_t group = ::getpgid(zombie);
    if (group == ::getpgrp()) return; // Supervisor::reap() takes these
    // The leader of a group may be a Command of this process, which needs the exit status and
    // collects it before the next tick.
    if (group == zombie && std::exchange(unclaimed_, zombie) != zombie) return;
    ::waitpid(zombie, nullptr, WNOHANG);
  }
}

} // namespace weir::parent
