// The replies to SWITCHOVER and PROMOTE NODE, and the descriptions of their steps. Pure.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "cluster/failover/change_machine.h"
#include "cluster/nodes/child_work.h"

namespace weir::cluster {

struct FailedChange {
  const ChangeState& state; // after the command has ended
  std::string_view error;   // of the failed task
  NamedClients awaited;
  std::chrono::seconds limit;
  bool target_fenced;
  std::string_view replay_blocker = {}; // see ReplayUnblocker::obstacle()
};

std::string failure_reply(const FailedChange& failed);
std::string switchover_reply(const ChangeState& state, std::chrono::duration<double> held,
                             bool has_follow_command);
// What pgweir does during the step, for the log.
std::string_view step_text(ChangeStep step);

} // namespace weir::cluster
