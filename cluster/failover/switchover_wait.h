// Watches the clients while a switchover waits for them, in the steps Agreeing (those of other
// members) and Draining (this pgweir's). It logs them, and ends the wait early if one of them waits
// for an advisory lock whose holder does not release it.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

class SwitchoverWait {
public:
  enum class Clients : std::uint8_t { OfOtherMembers, Own };
  using GiveUp = std::function<void(const std::string& reason)>;

  // Does nothing if it is destroyed within a moment, as in most switchovers.
  SwitchoverWait(const ClusterContext& cluster, NodeId primary, Clients clients, GiveUp give_up);

  // The oldest transactions on the primary that are not this pgweir's. Empty if none is known.
  const std::string& other_transactions() const { return other_transactions_; }

private:
  struct LockWait {
    Monotonic since;
    bool outlasts_transaction = false; // its holder was seen outside of any
  };

  void look();
  std::string question() const;
  void judge(const SqlRows& rows);

  const ClusterContext& cluster_;
  const NodeId primary_;
  const Clients clients_;
  const GiveUp give_up_;
  ServerQuery server_;
  Timer next_{cluster_.host.loop, [this] { look(); }};
  Monotonic logged_at_ = monotonic_now();
  std::map<std::string, LockWait> lock_waits_; // by the names of the waiter and the holder
  std::string other_transactions_;
};

} // namespace weir::cluster
