// The states that the timer and the drop-in repair (rule 64). A failure leaves one of these two:
//
//   a replaced primary   It last ran as the primary, and has the primary's WAL up to the fork.
//   a stranded standby   Its upstream is a server of the cluster, and it has the cluster's WAL.
//
// Only an operator produces any other state, so that is reported and left alone. Pure.
#pragma once

#include <string>
#include <vector>

#include "tools/rejoin/decision.h"

namespace weir::rejoin {

struct LocalState {
  enum class Kind {
    Primary,
    Standby,
    Restore, // it lacks standby.signal, but is a backup, a standby's data or in recovery
  };
  Kind kind = Kind::Restore;
  Divergence divergence = Divergence::None;
  std::vector<Address> upstream = {}; // see local_upstream()
};

// What shows that an operator has made this state. Empty if a failure can have made it.
std::string sign_of_manual_work(const LocalState& local, const std::vector<Peer>& peers);

} // namespace weir::rejoin
