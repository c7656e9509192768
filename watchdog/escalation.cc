#include "watchdog/escalation.h"

#include "common/base/log.h"

namespace weir::watchdog {

void Escalation::follow(bool held) {
  wanted_ = held;
  run();
}

void Escalation::run() {
  if (command_.running() || wanted_ == done_) return;
  done_ = wanted_;
  const std::string& line = done_ ? up_ : down_;
  if (line.empty()) return;
  command::Order order;
  order.line = line;
  command_.run(std::move(order),
               [this, name = done_ ? "wd_escalation_command"
                                   : "wd_de_escalation_command"](const command::Outcome& outcome) {
                 if (!outcome.ok()) log::warning("{} {}", name, outcome.problem);
                 run();
               });
}

} // namespace weir::watchdog
