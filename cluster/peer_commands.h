// Sends operators' commands to the other members, through the watchdog
// (watchdog/agreement/command_relay.h).
#pragma once

#include <functional>
#include <vector>

#include "common/base/wake.h"
#include "common/shmem/watchdog_board.h"

namespace weir::cluster {

class PeerCommands {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  PeerCommands(shmem::WatchdogBoard& board, const Wake& watchdog)
      : board_(board), watchdog_(watchdog) {}

  // SignalPeers goes to all other members, anything else to the leader.
  void send(const shmem::NodeRequest& request, Answer answer);
  // Call when the parent was woken.
  void look();
  // The watchdog process has ended.
  void abandon();

private:
  shmem::WatchdogBoard& board_;
  const Wake& watchdog_;
  std::vector<std::pair<shmem::NodeRequestDesk::Ticket, Answer>> sent_;
};

} // namespace weir::cluster
