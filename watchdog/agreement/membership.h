// Which pgweirs count: Pgpool-II's wd_remove_shutdown_nodes, wd_lost_node_removal_timeout and
// wd_no_show_node_removal_timeout. One that is revoked is a member again as soon as it is there.
// Pure, but for what the leader remembers.
#pragma once

#include <map>
#include <optional>

#include "common/base/clock.h"
#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

struct MembershipRules {
  bool remove_shutdown = false;   // wd_remove_shutdown_nodes
  Milliseconds remove_lost{0};    // wd_lost_node_removal_timeout; 0: never
  Milliseconds remove_no_show{0}; // wd_no_show_node_removal_timeout; 0: never
  bool operator==(const MembershipRules&) const = default;
};

struct Absence {
  Milliseconds length{0};
  bool seen = false; // it was there before
  bool left = false; // stopped on purpose
};

// What an absent pgweir is.
Membership membership_of(const Absence& absence, const MembershipRules& rules);

// The leader's memory of who is away since when. A new leader counts from its own beginning.
class Roster {
public:
  // What is to be decided about a pgweir; CONFIGURED: how many there are.
  std::optional<Decision> look(const ClusterState& state, int configured,
                               const MembershipRules& rules, Monotonic now);
  void forget() { known_.clear(); }

private:
  struct Known {
    std::optional<Monotonic> away_since;
    bool seen = false;
  };
  std::map<int, Known> known_;
};

} // namespace weir::watchdog
