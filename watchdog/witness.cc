#include "watchdog/witness.h"

#include <sys/wait.h>

#include <csignal>
#include <memory>

#include "common/base/io/event.h"
#include "common/base/log.h"
#include "common/config/log_settings.h"
#include "watchdog/settings.h"

namespace weir::watchdog {

int run_witness(EventLoop& loop, const config::Config& config, int self,
                const std::function<void()>& reopen_log, const std::function<bool(Status)>& begun) {
  log::configure(config::log_settings(config));
  log::set_process_name("witness");
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGHUP, SIG_IGN); // nothing here changes without a restart
  std::signal(SIGUSR2, SIG_IGN);
  EtcdMember member(loop, member_settings(config, self));
  const Status started = member.start();
  const bool may_run = begun(started);
  if (!started) return 1;
  SignalEvent term;
  SignalEvent interrupt;
  SignalEvent quit;
  SignalEvent child;
  SignalEvent reopen;
  bool stopping = false;
  const auto stop = [&] {
    if (std::exchange(stopping, true)) return loop.stop(); // who asks twice does not want to wait
    member.stop([&loop] { loop.stop(); });
  };
  term.watch(loop, SIGTERM, stop);
  interrupt.watch(loop, SIGINT, stop);
  quit.watch(loop, SIGQUIT, stop);
  child.watch(loop, SIGCHLD, [] {});
  reopen.watch(loop, SIGUSR1, reopen_log);
  if (!may_run) stop();
  loop.run();
  log::info("the witness has stopped");
  return may_run ? 0 : 1;
}

} // namespace weir::watchdog
