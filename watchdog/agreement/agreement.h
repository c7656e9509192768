// What is decided about the backend nodes. The leader alone decides, in a transaction that holds
// only if it still leads, nothing was decided meanwhile, and every pgweir sees what it saw when the
// votes were counted. Pure.
//
// Who sees a failure says so in its record; so do the others, whose health looks at once. There is
// no other proposal, and none can be forgotten: what the records say together is either enough or
// it is not.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/etcd/kv.h"
#include "watchdog/agreement/cluster_state.h"
#include "watchdog/agreement/records.h"

namespace weir::watchdog {

struct AgreementRules {
  // failover_when_quorum_exists: off, one pgweir's word is enough (the store has its quorum all the
  // same)
  bool quorum = true;
  bool consensus = true; // failover_require_consensus: off, likewise
  // allow_multiple_failover_requests_from_node: a pgweir has as many votes as it has reported
  bool many_reports = false;
  // Each of two members keeps writing when it is alone, so a promotion needs both.
  bool pair = false;
  bool operator==(const AgreementRules&) const = default;
};

struct Votes {
  int voters = 0; // pgweirs that are there
  int down = 0;
  int up = 0;
  bool operator==(const Votes&) const = default;
};

Votes count_votes(const ClusterState& state, int node, const AgreementRules& rules);
// Down, Up: it shall be that from now on. Nothing: it stays as it is.
std::optional<What> judge_node(const Votes& votes, bool is_down, const AgreementRules& rules);

// What the leader SELF has to decide next. An operator's wish comes before what is seen.
std::optional<Decision> next_decision(const ClusterState& state, int self,
                                      const AgreementRules& rules);

// The state behind DECISION, which gets its serial here.
Agreed after(const Agreed& agreed, Decision decision);

// Makes NEXT the agreed state if the leader of TERM leads, and nothing has changed that STATE says
// of the pgweirs.
Transaction decide(const Keys& keys, const ClusterState& state, Revision term, const Agreed& next);

// The last decision that is in effect on every member that may write. Nothing is promoted before
// that, because clients could still write to the old primary elsewhere. An absent member has lost
// its lease and stopped writing, except in a pair.
std::int64_t known_by_all(const ClusterState& state, const AgreementRules& rules);

// SELF takes the primary for down, and most of the others do not: its network is broken, and it
// should not lead. So is one that was started after the primary was lost: others know which server
// that was, and how far it had come.
bool is_blind(const ClusterState& state, int self);

// Nodes that others see otherwise than SELF: health should look at them now.
std::vector<int> disputed(const ClusterState& state, int self);

} // namespace weir::watchdog
