#include "watchdog/carried_watchdog.h"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>

namespace weir::watchdog {

// The descriptors are the output and the lifeline of etcd, and then those of the holder and its
// input.
std::optional<Estate> inherit(upgrade::Packet* predecessor) {
  const auto state = predecessor != nullptr ? predecessor->as<CarriedWatchdog>() : std::nullopt;
  if (!state) return std::nullopt;
  Estate estate{*state, {}, {}, {}};
  std::size_t next = 0;
  const auto take = [&] { return predecessor->take_fd(next++); };
  if (state->etcd != 0) estate.etcd = {state->etcd, take(), take()};
  if (state->address) {
    estate.holder = {state->address->holder, take(), take()};
    estate.holder_input = take();
  }
  return estate;
}

void bequeath(Estate estate, const upgrade::Channel& parent) {
  constexpr Milliseconds kPatience{1000};
  std::array<int, 2> lifeline{-1, -1};
  if (::pipe2(lifeline.data(), O_CLOEXEC) != 0) ::_exit(1);
  bool has_own_command = false;
  std::vector<int> fds;
  for (const command::Command::Running* running : {&estate.etcd, &estate.holder}) {
    if (running->pid <= 0) continue;
    has_own_command |= !running->lifeline.valid();
    fds.push_back(running->output.get());
    fds.push_back(running->lifeline.valid() ? running->lifeline.get() : lifeline[1]);
  }
  if (estate.state.address) fds.push_back(estate.holder_input.get());
  estate.state.etcd = estate.etcd.pid;
  parent.send(upgrade::Word::State, upgrade::encoded(estate.state), fds, kPatience);
  if (!has_own_command) ::_exit(0);
  // These may be sent to all processes of the service.
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2})
    std::signal(signal, SIG_IGN);
  ::dup2(lifeline[0], STDIN_FILENO);
  ::execl("/bin/sh", "sh", "-c", "read -r line", "pgweir: parent of etcd and the VIP", nullptr);
  ::_exit(1);
}

} // namespace weir::watchdog
