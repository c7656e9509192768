// Finds the stop signals (SIGTERM, SIGINT and SIGQUIT) that were meant for one forked process.
//
// systemd, pkill and terminals signal every process, and then only the parent's signal counts. A
// forked process therefore just forwards its stop signals here. A forwarded signal is a lone one if
// the parent gets no stop signal within a second before or after it.
#pragma once

#include <sys/types.h>

#include <array>
#include <deque>
#include <functional>

#include "common/base/io/event.h"
#include "common/base/unique_fd.h"

namespace weir::parent {

class LoneSignals {
public:
  using Action = std::function<void(pid_t pid, int signal)>;

  // In the parent, before it forks. `act` is called for each lone signal.
  void start(EventLoop& loop, Action act);
  // In a forked process.
  void forward() const;

private:
  struct Forwarded {
    pid_t pid = 0;
    int signal = 0;
    Monotonic received{};
  };

  void receive();
  void decide();

  Action act_;
  UniqueFd read_end_;
  UniqueFd write_end_;
  FdEvent readable_;
  std::array<SignalEvent, 3> own_signals_;
  Monotonic last_own_signal_ = Monotonic::min();
  std::deque<Forwarded> undecided_; // the oldest first
  Timer decision_;
};

} // namespace weir::parent
