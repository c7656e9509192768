// wd_escalation_command and wd_de_escalation_command: one after the other, each once for each time
// that the address comes or goes.
#pragma once

#include <string>

#include "common/command/command.h"

namespace weir::watchdog {

class Escalation {
public:
  Escalation(EventLoop& loop, std::string up, std::string down)
      : up_(std::move(up)), down_(std::move(down)), command_(loop) {}
  // HELD: this pgweir has the address now, or leads if there is none.
  void follow(bool held);

private:
  void run();

  const std::string up_;
  const std::string down_;
  command::Command command_;
  bool wanted_ = false;
  bool done_ = false;
};

} // namespace weir::watchdog
