#include "watchdog/vip/escalation.h"

#include <utility>

#include "common/base/log.h"

namespace weir::watchdog {
namespace {

// Pgpool-II's sample script tries ssh to each other member for 5 s.
constexpr std::chrono::seconds kEscalationWait{15};
// Less than the time that a stopping parent gives the watchdog.
constexpr std::chrono::seconds kDeEscalationWait{4};

const char* escalation_parameter(bool up) {
  return up ? "wd_escalation_command" : "wd_de_escalation_command";
}

} // namespace

void Escalation::follow(bool holder) {
  if (std::exchange(wanted_, holder) == holder) return;
  wait_until_ = monotonic_now() + (holder ? kEscalationWait : kDeEscalationWait);
  run();
}

bool Escalation::pending() {
  if (!command_.running() || wait_until_ == Monotonic{}) return false;
  if (monotonic_now() < wait_until_) return true;
  wait_until_ = {};
  log::warning("{} is still running, and pgweir continues without waiting for it",
               escalation_parameter(done_));
  return false;
}

void Escalation::run() {
  if (command_.running() || wanted_ == done_) return;
  done_ = wanted_;
  const std::string& line = done_ ? up_ : down_;
  if (line.empty()) return;
  command_.run({line}, [this, name = escalation_parameter(done_)](const command::Outcome& outcome) {
    if (!outcome.ok()) log::warning("{} {}", name, outcome.problem);
    run();
    ended_();
  });
}

} // namespace weir::watchdog
