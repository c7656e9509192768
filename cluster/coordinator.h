// How the controller shares decisions with other pgweirs. This class is the local implementation,
// for a pgweir that decides alone. EtcdCoordinator overrides it for use_watchdog.
#pragma once

#include <cstdint>
#include <functional>

#include "cluster/nodes/agreed_nodes.h"
#include "common/base/clock.h"
#include "common/base/result.h"
#include "common/config/config.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

using Answer = std::function<void(const shmem::NodeOutcome&)>;

class Coordinator {
public:
  using Done = std::function<void(Status)>;
  virtual ~Coordinator() = default;

  virtual bool has_members() const { return false; }
  // This pgweir may promote, and run the operator's scripts.
  virtual bool leads() const { return true; }
  // It is one of a pair, and cannot reach the other.
  virtual bool alone() const { return false; }
  virtual bool has_quorum() const { return true; }
  // Why the members could not agree on a promotion although they have a quorum, or empty.
  virtual std::string storage_obstacle() const { return {}; }
  // An operator's choice of a primary reaches all members only through the leader.
  bool must_forward() const { return !leads() && !alone() && has_quorum(); }

  // Proposes a Promote or a Switch. `done` is called once, possibly at once: with success when no
  // other member uses the old primary any more. A later proposal replaces this one.
  virtual void agree(const NodeProposal& /*change*/, Milliseconds /*limit*/, const Done& done) {
    done({});
  }
  // Stops the other member of a pair with wd_fence_command, in place of its agreement.
  virtual void fence_peer(const config::Config& /*config*/, const Done& done) { done({}); }
  // An operator has attached a fenced node here, which the other members must do too.
  virtual void lift_fence(int /*node*/) {}
  // The change that this pgweir proposed is over.
  virtual void end_change() {}
  // A change that was agreed and is not over, possibly of an earlier leader.
  virtual NodeProposal open_change() const { return {}; }

  // SignalPeers goes to all other members, HandOver to the holder of the VIP, and any other request
  // to the leader.
  virtual void forward(const shmem::NodeRequest& /*request*/, const Answer& answer) {
    answer(shmem::refusal("there are no other members, because use_watchdog is off"));
  }
  // Offers a stamp of FailoverPause. Returns the one that every member can read.
  virtual std::int64_t share_pause(std::int64_t stamp) { return stamp; }
  // Offers this pgweir's shmem::ObstacleText, and returns the leader's.
  virtual std::string share_obstacle(const std::string& own) { return own; }
  // Whether a DRAIN NODE of the primary has reached its TIMEOUT here. The other members then
  // abandon their anchors too, as they do when agree() reaches the TIMEOUT of a switchover.
  virtual void share_overdue_drain(bool /*is_overdue*/, bool /*switchover_has_timeout*/) {}
  // See synchronous_store.h.
  virtual void offer_synchronous(const shmem::SynchronousOffer& /*offer*/) {}
  virtual shmem::SharedSynchronous shared_synchronous() const { return {}; }

  // Applies the others' decisions to the node table, and proposes the local ones.
  virtual void synchronize() {}
  // The node table is published and stored, so those decisions are in effect here.
  virtual void published() {}

  // This pgweir is stopping, so another shall lead.
  virtual void hand_over() {}
  // After hand_over(): calls `done` when the VIP is not on this machine, or after `limit`. That may
  // be at once.
  virtual void await_handover(Milliseconds /*limit*/, const std::function<void()>& done) { done(); }
  // It has no clients any more. `done` is called when the others know, or after some seconds.
  virtual void leave(const std::function<void()>& done) { done(); }
  // The watchdog process has exited, and its answers will not come.
  virtual void watchdog_exited() {}
};

} // namespace weir::cluster
