// Gathers the facts about a read and the nodes for lb::place_read(). It owns the patience that the
// session has collected on other nodes than its own.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/routing/causal_reads.h"
#include "lb/scheduler.h"

namespace weir::child {

class ReadPlacer {
public:
  ReadPlacer(const SessionCore& core, const CausalReads& causal)
      : core_(core), client_(core.client), causal_(causal) {}

  // For the current batch, which may use these standbys or the primary.
  lb::Placement place(int assigned, const lb::NodeSet& standbys) const;
  // The same with one standby.
  lb::Placement place(const lb::StandbyOption& standby) const {
    return decide(standby.node, core_.attempt.wanted(), {&standby, 1});
  }
  lb::Placement place(int standby) const {
    return place(causal_.lagging_option(standby, core_.attempt.wanted()));
  }
  // The standbys that lack `wanted` and are not worth a wait, for SHOW ROUTE.
  lb::NodeSet out_of_reach(const lb::Visibility& wanted) const;

  // The current batch runs on `node`.
  void on_placed(int assigned, int node) {
    const int previous = core_.attempt.wanted().read_node;
    if (previous >= 0 && previous != detour_node_) patience_us_ = 0; // the session has moved
    if (previous == client_.nodes().primary) primary_patience_us_ = 0;
    if (node != assigned) on_detour(lack_on(assigned), assigned, node);
  }
  // ReplayCheck has given up on this standby.
  void on_rejected(const lb::StandbyOption& standby);

private:
  lb::Placement decide(int assigned, const lb::Visibility& wanted,
                       std::span<const lb::StandbyOption> standbys) const;
  lb::Lack lack_on(int node) const;
  void on_detour(lb::Lack lack, int assigned, int node);
  std::int64_t usual_time() const;
  std::int64_t cost_of(int node) const;

  const SessionCore& core_;
  const ClientContext& client_;
  const CausalReads& causal_;
  std::int64_t patience_us_ = 0;
  int detour_node_ = -1; // where it was collected
  // For a move to the primary. It counts apart, so that such moves follow the primary's weight.
  std::int64_t primary_patience_us_ = 0;
};

} // namespace weir::child
