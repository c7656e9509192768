#include "watchdog/agreement/log_text.h"

#include <fmt/format.h>

namespace weir::watchdog {

std::string decision_text(const Decision& decision) {
  const int node = decision.node;
  switch (decision.what) {
  case What::Down: return fmt::format("treat node {} as down", node);
  case What::Up: return fmt::format("treat node {} as up", node);
  case What::Detach: return fmt::format("detach node {}", node);
  case What::Attach: return fmt::format("attach node {}", node);
  case What::Fence: return fmt::format("fence node {}", node);
  case What::Promote:
    return fmt::format("promote node {} to replace node {}", node, decision.other);
  case What::Switch:
    return fmt::format("switch over to node {} from node {}", node, decision.other);
  case What::Settle: return fmt::format("use node {} as the primary", node);
  case What::Release: return fmt::format("lift the fence of node {}", node);
  case What::Revoke: return fmt::format("stop counting member {} in votes", node);
  case What::Readmit: return fmt::format("count member {} in votes again", node);
  case What::Refuse: break;
  }
  return fmt::format("a request for node {} was refused: {}", node, decision.why);
}

std::string_view member_state_text(shmem::WatchdogState state) {
  switch (state) {
  case shmem::WatchdogState::Joining: return "joining";
  case shmem::WatchdogState::Follower: return "a standby";
  case shmem::WatchdogState::Leader: return "the leader";
  case shmem::WatchdogState::NoQuorum: return "without a quorum";
  case shmem::WatchdogState::Leaving: break;
  }
  return "leaving";
}

std::string_view resignation_text(Resignation resignation, std::string_view unfit) {
  switch (resignation) {
  case Resignation::Stop: return "it is stopping";
  case Resignation::Handover: return "an operator has requested a handover";
  case Resignation::Blind: return "it cannot reach the primary, and the other members can";
  case Resignation::Unfit: return unfit;
  case Resignation::HeldElsewhere: return "another member holds the virtual IP";
  case Resignation::Begun:
  case Resignation::None: break;
  }
  return "it could not renew its lease in time";
}

} // namespace weir::watchdog
