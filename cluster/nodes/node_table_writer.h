// Owns the node table and publishes it. next_view() decides what it contains.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/failover/failover_plan.h"
#include "cluster/nodes/agreed_nodes.h"
#include "cluster/nodes/primary_gate.h"
#include "cluster/nodes/rival_primary.h"
#include "cluster/nodes/standby_progress.h"
#include "cluster/patroni/patroni_leader.h"
#include "common/base/clock.h"
#include "common/base/log_alarm.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

class NodeTableWriter {
public:
  explicit NodeTableWriter(shmem::Mapping& mapping) : mapping_(mapping) {}

  // Merges configuration and observations; publishes if anything changed. True: it did.
  bool update(const config::Config& config);
  void seen(int node);
  // What an operator wants of NODE from now on; everybody learns it with the next update(). BY:
  // who; empty: as before.
  void set_admin(int node, shmem::NodeAdmin admin, std::string_view by);
  // Published by the next update().
  void set_drain(int node, shmem::Drain drain);
  // Clients wait for the primary as if there were none: it is about to be another.
  void hold(bool held);
  // See shmem::NodeView::abandons_anchors. No effect while the primary takes new work.
  void abandon_anchors();
  // True if that is a change. The successor need not pass the test for a new primary.
  bool announce(shmem::Successor successor);
  // Another takes the place of NODE as the primary: it is detached, and marked. As an operator's
  // word it outlives a restart.
  void fence(int node, std::string_view by);
  // It may be used again, unless an operator has detached it.
  void release(int node);
  // Known from before a restart: NODE lacks what a newer primary has written.
  void overtaken(int node);
  // An operator accepts the loss of whatever NODE lacks.
  void admit(int node);
  // The leader has fenced NODE outside a failover, so it has a primary, which it may have admitted.
  void follow_fence(int node);
  // The primary before this start. A writable server on an earlier timeline is overtaken.
  void remember(const LastPrimary& primary);
  // Until all nodes are checked, the timelines of standbys count too.
  void heed_standbys_at_start() { heeds_standbys_ = true; }
  // What is said of NODE as long as it is detached, in place of that; empty: nothing.
  void set_note(int node, std::string note);
  // Of several pgweirs: what health sees counts only as far as the others agree. See
  // agreed_nodes.h.
  void agree_on(const std::optional<AgreedNodes>& agreed) { agreed_ = agreed; }
  // A discovered node is used only if it has this system identifier.
  void expect_system(std::uint64_t system) { expected_system_ = system; }
  // Applied by the next update().
  void follow(PatroniOrders orders) { patroni_ = std::move(orders); }
  const PatroniOrders& patroni() const { return patroni_; }
  // What health has seen of each node of view().
  std::vector<shmem::Observation> observations() const;
  const shmem::NodeView& view() const { return view_; }
  // pgweir has just started, and still waits for the first check of some node.
  bool awaits_checks() const { return incumbent_.awaits_checks; }
  // A writable server is not used before the next checks.
  bool awaits_positions() const { return gate_.awaits_checks(); }
  const RequiredWal& required_wal() const { return gate_.required(); }
  // `seen`: observations().
  ClusterSight sight(const std::vector<shmem::Observation>& seen) const {
    return {view_,
            seen,
            gate_.required(),
            incumbent_.node,
            incumbent_.shared && !agreed_,
            0,
            patroni_.decides()};
  }
  // Clients are served, if only those that have a connection.
  bool any_serves() const;

private:
  struct Timeline {
    std::uint64_t system = 0; // the cluster's identifier
    std::uint32_t number = 0;
  };

  void mark_overtaken(const std::vector<shmem::Observation>& observations);
  void update_incumbent(const config::Config& config,
                        const std::vector<shmem::Observation>& observations);
  void screen_new_primaries(std::vector<shmem::Observation> seen);
  void note_primary(const shmem::Node& primary, const shmem::Observation& seen);
  void log_changes(const shmem::NodeView& old);

  shmem::Mapping& mapping_;
  log::Alarm no_primary_;
  std::array<log::Alarm, shmem::kMaxNodes> node_alarms_;
  shmem::NodeView view_;
  bool admin_changed_ = false;
  Timeline newest_;
  ServerId newest_server_ = 0; // the primary that was last seen on that timeline
  std::set<int> led_to_older_; // the nodes that were overtaken because of their timeline
  std::uint64_t expected_system_ = 0;
  Incumbent incumbent_{.awaits_checks = true};
  std::string incumbent_server_; // host:port, because a reload can renumber the nodes
  std::string first_server_;     // the same for Incumbent::first
  Monotonic created_at_ = monotonic_now();
  PrimaryGate gate_;
  PatroniOrders patroni_;
  StandbyProgress progress_;
  Monotonic transition_until_{};
  bool heeds_standbys_ = false;
  std::optional<AgreedNodes> agreed_;
  std::map<int, std::string> notes_; // by node
};

} // namespace weir::cluster
