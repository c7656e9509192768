// Runs wd_escalation_command when this member becomes the holder, and wd_de_escalation_command when
// it stops being the holder. They never run at the same time.
#pragma once

#include <functional>
#include <string>

#include "common/command/command.h"

namespace weir::watchdog {

class Escalation {
public:
  // `ended` is called after each command.
  Escalation(EventLoop& loop, std::string up, std::string down, std::function<void()> ended)
      : up_(std::move(up)), down_(std::move(down)), ended_(std::move(ended)), command_(loop) {}

  // `holder`: this member may set the VIP or may still have it. Without delegate_ip, it would.
  void follow(bool holder);
  // The command for the last change has not ended, and is still worth waiting for. One that takes
  // longer goes on in the background.
  bool pending();
  bool is_running() const { return command_.running(); }
  // The last process has run the command for becoming the holder.
  void assume_holder() { wanted_ = done_ = true; }

private:
  void run();

  const std::string up_;
  const std::string down_;
  const std::function<void()> ended_;
  command::Command command_;
  bool wanted_ = false;
  bool done_ = false;
  Monotonic wait_until_{}; // {}: the wait is over
};

} // namespace weir::watchdog
