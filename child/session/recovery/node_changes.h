// What a drain, a switchover, a failover or a new address means for a session's connections.
// Dropping a connection reports it to the session as lost.
#pragma once

#include "child/session/tracking/write_tracker.h"

namespace weir::child {

class NodeChanges {
public:
  NodeChanges(const SessionCore& core, const SideEffectTracker& effects, const WriteTracker& writes)
      : core_(core), client_(core.client), effects_(effects), writes_(writes) {}

  // The connection to the node, if a statement or a transaction is in progress on it.
  const Backend* busy_on(int node) const;
  // The transaction's anchor, if a drain or switchover has stopped waiting for it.
  const Backend* abandoned_anchor() const {
    return core_.awaited_anchor() == nullptr ? core_.anchor() : nullptr;
  }
  // See SessionCore for these two.
  const Backend* lock_holder() const { return core_.lock_holder(); }
  bool takes_turn() const { return core_.takes_turn(); }
  // The client, and what it does on that connection. For the operator.
  std::string describe(const Backend& backend) const;
  // The session has state on the node that would end with its connection.
  bool is_pinned_to(int node) const;
  // The connection that a switchover must wait for, if any. A read that cannot write is marked to
  // finish on the old primary instead.
  const Backend* switchover_blocker() const;

  // Drops one connection to a frozen server or a former primary. False if there is none.
  bool drop_failed();
  // For a reply from a frozen primary that drop_failed() has waited for. A failover has begun, and
  // this child has not heard of it yet, so a commit in that reply could be lost.
  bool was_fenced_meanwhile(const Backend& backend) const;
  // Drops the connection of the standby route, if that may not use its node any longer.
  bool drop_former_standby();
  // Drops the unused connections to a node's old address.
  void drop_moved(bool keep_primary);
  bool has_moved_primary() const;
  // The caller closes these. The first has a transaction that would stay read-only.
  Backend* promoted_standby() const;
  Backend* unusable_standby() const;

private:
  bool is_outdated(const Backend& backend) const {
    const bool may_leave = backend.has_moved() ||
                           (backend.standing() == Standing::Left && effects_.has_no_server_state());
    return may_leave && backend.alive() && !core_.is_in_use(backend);
  }
  bool awaits_thaw(const Backend& backend) const;
  bool only_reads(const Backend& backend) const;

  const SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  const WriteTracker& writes_;
};

} // namespace weir::child
