// systemd's notifications, socket activation and watchdog. Without systemd, all of it does nothing.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/process/role_context.h"

namespace weir::parent {

// What systemd has handed to this process.
struct Activation {
  std::vector<process::ListenSocket> sockets; // descriptors from 3 up; non-blocking
  std::chrono::microseconds watchdog{0};      // WatchdogSec; 0: not set
};

// Call it once, before the process forks: systemd's variables name the process that it started.
// Fails if a descriptor is no listening stream socket.
Result<Activation> take_activation();

// "READY=1", "STOPPING=1" and so on; see sd_notify(3).
void notify_systemd(const std::string& state);

// Sends WATCHDOG=1 from a timer of the loop, so systemd restarts a process whose loop has stalled.
class SystemdWatchdog {
public:
  void start(EventLoop& loop, std::chrono::microseconds limit);

private:
  Timer timer_;
};

} // namespace weir::parent
